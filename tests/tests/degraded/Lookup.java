import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Hashtable;
import javax.naming.Context;
import javax.naming.NamingException;
import javax.naming.directory.DirContext;
import javax.naming.directory.InitialDirContext;

/** Reads its own entry for each line of its input, on a connection that waits in JNDI's pool in between. */
public class Lookup {
    public static void main(String[] arguments) throws Exception {
        Hashtable<String, String> settings = new Hashtable<>();
        settings.put(Context.INITIAL_CONTEXT_FACTORY, "com.sun.jndi.ldap.LdapCtxFactory");
        settings.put(Context.PROVIDER_URL, arguments[0]);
        settings.put(Context.SECURITY_PRINCIPAL, arguments[1]);
        settings.put(Context.SECURITY_CREDENTIALS, arguments[2]);
        settings.put("com.sun.jndi.ldap.connect.pool", "true");
        settings.put("com.sun.jndi.ldap.read.timeout", "60000");
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        while (input.readLine() != null) {
            try {
                DirContext context = new InitialDirContext(settings);
                try {
                    System.err.println("found " + context.getAttributes(arguments[1]).get("sn").get());
                } finally {
                    context.close();
                }
            } catch (NamingException error) {
                System.err.println("fatal: " + error);
            }
        }
    }
}
