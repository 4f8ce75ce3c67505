import java.util.*;
import javax.naming.*;
import javax.naming.directory.*;
import javax.naming.ldap.*;

/** Usage: java Pool.java URL DN PASSWORD BASE. Prints a line for each step of each pooled connection. */
public class Pool {
    static final int SIZE = 10;
    static final Hashtable<String, String> environment = new Hashtable<>();
    static String base;

    interface Step {
        String run(LdapContext context) throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        environment.put(Context.INITIAL_CONTEXT_FACTORY, "com.sun.jndi.ldap.LdapCtxFactory");
        environment.put(Context.PROVIDER_URL, arguments[0]);
        environment.put(Context.SECURITY_PRINCIPAL, arguments[1]);
        environment.put(Context.SECURITY_CREDENTIALS, arguments[2]);
        environment.put("com.sun.jndi.ldap.connect.pool", "true");
        environment.put("com.sun.jndi.ldap.read.timeout", "20000");
        base = arguments[3];

        for (LdapContext context : borrow(SIZE)) {
            context.close();
        }
        Thread.sleep(1600);
        run("sorted", SIZE, Pool::sorted);
        run("first page", SIZE, context -> pages(context, 1));
        run("all pages", SIZE, context -> pages(context, Integer.MAX_VALUE));
        run("photos", 1, Pool::photos);
    }

    /** The pool opens a connection only while all others are borrowed. */
    static List<LdapContext> borrow(int count) throws NamingException {
        List<LdapContext> contexts = new ArrayList<>();
        while (contexts.size() < count) {
            contexts.add(new InitialLdapContext(environment, null));
        }
        return contexts;
    }

    static void run(String name, int count, Step step) throws NamingException {
        for (LdapContext context : borrow(count)) {
            try {
                System.out.println(name + ": " + step.run(context));
            } catch (Exception exception) {
                System.out.println(name + ": " + exception);
            }
            context.close();
        }
    }

    static List<Object> list(LdapContext context, String attribute) throws NamingException {
        SearchControls controls = new SearchControls();
        controls.setReturningAttributes(new String[] {attribute});
        List<Object> values = new ArrayList<>();
        NamingEnumeration<SearchResult> results = context.search(base, "(title=listed)", controls);
        while (results.hasMore()) {
            values.add(results.next().getAttributes().get(attribute).get());
        }
        return values;
    }

    static String sorted(LdapContext context) throws Exception {
        SortKey[] keys = {new SortKey("cn", true, "caseIgnoreOrderingMatch")};
        context.setRequestControls(new Control[] {new SortControl(keys, Control.CRITICAL)});
        List<Object> names = list(context, "cn");
        return names.size() + " from " + names.get(0) + " to " + names.get(names.size() - 1);
    }

    static String pages(LdapContext context, int most) throws Exception {
        Set<Object> names = new HashSet<>();
        byte[] cookie = null;
        do {
            context.setRequestControls(new Control[] {new PagedResultsControl(100, cookie, Control.CRITICAL)});
            names.addAll(list(context, "cn"));
            cookie = ((PagedResultsResponseControl) context.getResponseControls()[0]).getCookie();
        } while (cookie != null && --most > 0);
        return String.valueOf(names.size());
    }

    static String photos(LdapContext context) throws Exception {
        return list(context, "jpegPhoto").stream().mapToInt(photo -> ((byte[]) photo).length).sum() + " bytes";
    }
}
