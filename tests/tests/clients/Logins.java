import java.io.FileInputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.util.Hashtable;
import javax.naming.Context;
import javax.naming.NamingException;
import javax.naming.directory.DirContext;
import javax.naming.directory.InitialDirContext;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/**
 * Logs a user in for each connection to its port, and answers "y" if that has worked. Like most Java applications, it reads
 * the entry on a pooled connection, and binds on a new one.
 *
 * <p>Arguments: port, URLs, file of authorities, DN and password of the service, DN and password of the user.
 */
public class Logins {
    public static void main(String[] arguments) throws Exception {
        trust(arguments[2]);
        System.setProperty("com.sun.jndi.ldap.connect.pool.protocol", "ssl");
        ServerSocket listener = new ServerSocket(Integer.parseInt(arguments[0]), 50, InetAddress.getLoopbackAddress());
        while (true) {
            Socket client = listener.accept();
            new Thread(() -> {
                try (client) {
                    DirContext service = connect(arguments[1], arguments[3], arguments[4], true);
                    try {
                        service.getAttributes(arguments[5]);
                    } finally {
                        service.close();
                    }
                    connect(arguments[1], arguments[5], arguments[6], false).close();
                    client.getOutputStream().write('y');
                } catch (Exception error) {
                    System.err.println(error);
                }
            }).start();
        }
    }

    static DirContext connect(String urls, String dn, String password, boolean isPooled) throws NamingException {
        Hashtable<String, String> settings = new Hashtable<>();
        settings.put(Context.INITIAL_CONTEXT_FACTORY, "com.sun.jndi.ldap.LdapCtxFactory");
        settings.put(Context.PROVIDER_URL, urls);
        settings.put(Context.SECURITY_PRINCIPAL, dn);
        settings.put(Context.SECURITY_CREDENTIALS, password);
        settings.put("com.sun.jndi.ldap.connect.pool", String.valueOf(isPooled));
        settings.put("com.sun.jndi.ldap.connect.timeout", "5000");
        settings.put("com.sun.jndi.ldap.read.timeout", "5000");
        return new InitialDirContext(settings);
    }

    static void trust(String file) throws Exception {
        KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
        store.load(null, null);
        for (Certificate authority : CertificateFactory.getInstance("X.509").generateCertificates(new FileInputStream(file))) {
            store.setCertificateEntry("authority " + store.size(), authority);
        }
        TrustManagerFactory managers = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        managers.init(store);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, managers.getTrustManagers(), null);
        SSLContext.setDefault(context);
    }
}
