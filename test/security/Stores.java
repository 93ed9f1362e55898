// Stores: answers each line of standard input with one line that starts with "=". Fields are separated by tabs.
//   keytool ARG...                  runs keytool in this JVM; -DNAME=VALUE sets a system property meanwhile
//   server|client PORT SETTINGS     connects a peer of Apache's SslFactory, in that role, to the port; reports what it saw
//   server|client SETTINGS SETTINGS the same, but the other end is Apache's too, with the second field's settings
// SETTINGS are key=value pairs separated by spaces.
import java.io.*;
import java.lang.reflect.AccessibleObject;
import java.net.*;
import java.security.cert.X509Certificate;
import java.util.*;
import javax.net.ssl.*;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.network.ConnectionMode;
import org.apache.kafka.common.security.ssl.*;

public class Stores {
    public static void main(String[] args) throws Exception {
        // With the default of 10,000 iterations, deriving keys would take most of the run.
        for (String part : List.of("keyPbe", "certPbe", "mac")) System.setProperty("keystore.pkcs12." + part + "IterationCount", "16");
        var in = new BufferedReader(new InputStreamReader(System.in, "UTF-8"));
        for (String line; (line = in.readLine()) != null; ) {
            String[] fields = line.split("\t");
            String answer;
            try {
                answer = fields[0].equals("keytool") ? keytool(fields) : observe(fields[0].equals("server"), fields[1], fields[2]);
            } catch (Exception e) {
                answer = "refused: " + e + " " + e.getCause();
            }
            System.out.println("=" + answer.replace('\n', ' '));
        }
    }

    static String keytool(String[] fields) throws Exception {
        var saved = (Properties) System.getProperties().clone();
        var args = new ArrayList<String>();
        for (String field : Arrays.copyOfRange(fields, 1, fields.length)) {
            if (field.startsWith("-D")) System.setProperty(field.substring(2).split("=")[0], field.split("=")[1]);
            else args.add(field);
        }
        try {
            // Unlike main, doCommands throws where keytool would exit.
            Class<?> type = Class.forName("sun.security.tools.keytool.Main");
            var parse = type.getDeclaredMethod("parseArgs", String[].class);
            var run = type.getDeclaredMethod("doCommands", PrintStream.class);
            var create = type.getDeclaredConstructor();
            AccessibleObject.setAccessible(new AccessibleObject[] {parse, run, create}, true);
            Object tool = create.newInstance();
            parse.invoke(tool, (Object) args.toArray(new String[0]));
            run.invoke(tool, System.err);
            return "ok";
        } finally {
            System.setProperties(saved);
        }
    }

    static String observe(boolean server, String other, String settings) throws Exception {
        SslFactory own = factory(server, settings);
        if (other.matches("\\d+")) return exchange(own, new Socket("127.0.0.1", Integer.parseInt(other)));
        SslFactory subject = factory(!server, other);
        try (var listener = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            new Thread(() -> {
                try {
                    exchange(subject, listener.accept());
                } catch (Exception seenByThePeer) {
                }
            }).start();
            return exchange(own, new Socket(listener.getInetAddress(), listener.getLocalPort()));
        }
    }

    static SslFactory factory(boolean server, String settings) {
        var written = new HashMap<String, String>();
        for (String pair : settings.trim().split(" +")) written.put(pair.split("=", 2)[0], pair.split("=", 2)[1]);
        Map<String, Object> parsed = new ConfigDef().withClientSslSupport().parse(written);
        parsed.put("ssl.client.auth", written.get("ssl.client.auth"));
        var factory = new SslFactory(server ? ConnectionMode.SERVER : ConnectionMode.CLIENT);
        factory.configure(parsed);
        return factory;
    }

    // Each side sends a byte and reads one, because in TLS 1.3 a client's handshake ends before the server has judged it.
    static String exchange(SslFactory factory, Socket socket) throws Exception {
        String host = "kafka-1.kalda.test";
        SSLEngine engine = factory.createSslEngine(host, 0);
        SSLContext context = ((DefaultSslEngineFactory) factory.sslEngineFactory()).sslContext();
        try (socket; var tls = (SSLSocket) context.getSocketFactory().createSocket(socket, host, 0, true)) {
            tls.setUseClientMode(engine.getUseClientMode());
            tls.setSSLParameters(engine.getSSLParameters());
            tls.setSoTimeout(60_000);
            tls.setTcpNoDelay(true);
            tls.getOutputStream().write(1);
            if (tls.getInputStream().read() != 1) throw new EOFException();
            var seen = new StringBuilder(tls.getSession().getProtocol());
            for (var certificate : tls.getSession().getPeerCertificates()) {
                var c = (X509Certificate) certificate;
                seen.append(" " + c.getSubjectX500Principal().getName() + "#" + c.getSerialNumber());
            }
            return seen.toString();
        }
    }
}
