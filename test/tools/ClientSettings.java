// ClientSettings records how Apache Kafka configures its clients, for the tests of internal/tool.
//
//   java -cp 'JARS/*' ClientSettings.java >internal/tool/kclient/testdata/settings.txt
//
// prints each client's keys with their defaults, and which of some probe values it accepts.
//
//   java -cp 'JARS/*' ClientSettings.java HOST:PORT <internal/tool/testdata/client-settings.txt
//
// runs the "$" lines of that file against an empty broker, and prints the file anew: the settings in which each
// tool's clients differ from those defaults, as the clients log them.
import java.io.*;
import java.util.*;
import org.apache.kafka.clients.admin.AdminClientConfig;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.utils.internals.Exit;
import org.apache.logging.log4j.Level;
import org.apache.logging.log4j.LogManager;
import org.apache.logging.log4j.core.LogEvent;
import org.apache.logging.log4j.core.Logger;
import org.apache.logging.log4j.core.appender.AbstractAppender;
import org.apache.logging.log4j.core.config.Configurator;

public class ClientSettings {
    static final Map<String, ConfigDef> CLIENTS = new TreeMap<>(Map.of("admin", AdminClientConfig.configDef(),
            "producer", ProducerConfig.configDef(), "consumer", ConsumerConfig.configDef()));
    static final List<String> PROBES = List.of("", "x", "-2", "-1", "0", "1", "+5 ", "10", "18", "23", "5000", "3600001",
            "2147483647", "2147483648", "9223372036854775807", "1.5", "TRUE", "false ", "all ", "ALL", "none", "NONE",
            "zstd", "plaintext", "Consumer", "read_committed", "earliest", "by_duration:PT1H", "by_duration:-PT1H");
    static final PrintStream OUT = System.out;

    public static void main(String[] args) throws Exception {
        if (args.length == 0) printKeys();
        else runTools(args[0]);
        OUT.flush();
        Runtime.getRuntime().halt(0);
    }

    // Security settings and the names of Java classes have no counterpart to compare.
    static boolean comparable(ConfigDef.ConfigKey key) {
        return key.type != ConfigDef.Type.CLASS && !key.internalConfig
                && !key.name.matches("(ssl|sasl)\\..*|bootstrap\\.(servers|controllers)");
    }

    static String text(Object value) {
        return value == null ? "" : value.toString().replaceAll("^null$|\\[|]|class |(?<=,) ", "");
    }

    static void printKeys() {
        OUT.println(String.join("|", PROBES));
        CLIENTS.forEach((client, def) -> new TreeMap<>(def.configKeys()).forEach((name, key) -> {
            if (!comparable(key)) return;
            StringBuilder accepted = new StringBuilder();
            for (String probe : PROBES) {
                try {
                    Object value = ConfigDef.parseType(name, probe, key.type);
                    if (key.validator != null) key.validator.ensureValid(name, value);
                    accepted.append('y');
                } catch (ConfigException e) {
                    accepted.append('-');
                }
            }
            OUT.println(accepted + " " + client + " " + name + "=" + text(key.defaultValue));
        }));
    }

    static void runTools(String broker) throws Exception {
        Set<String> seen = Collections.synchronizedSet(new TreeSet<>());
        AbstractAppender appender = new AbstractAppender("settings", null, null, false, null) {
            public void append(LogEvent event) { collect(event.getMessage().getFormattedMessage(), seen); }
        };
        appender.start();
        ((Logger) LogManager.getRootLogger()).addAppender(appender);
        Exit.setExitProcedure((code, message) -> { });
        List<String> lines = new BufferedReader(new InputStreamReader(System.in)).lines().toList();
        System.setOut(System.err);
        for (Object console : ((Logger) LogManager.getRootLogger()).getAppenders().values().toArray()) {
            if (console != appender) ((Logger) LogManager.getRootLogger()).removeAppender((AbstractAppender) console);
        }
        Configurator.setRootLevel(Level.INFO);
        for (String line : lines) {
            if (!line.startsWith("$ ")) continue;
            String[] words = (line + " --bootstrap-server " + broker).split(" ");
            System.setIn(InputStream.nullInputStream());
            seen.clear();
            Class.forName("org.apache.kafka.tools." + words[1]).getMethod("main", String[].class)
                    .invoke(null, (Object) Arrays.copyOfRange(words, 2, words.length));
            OUT.println(line);
            seen.forEach(OUT::println);
        }
    }

    static void collect(String message, Set<String> seen) {
        String[] lines = message.split("\n");
        CLIENTS.forEach((client, def) -> {
            if (!lines[0].matches("(?i).*" + client + "\\w*Config values.*")) return;
            for (String line : lines) {
                String[] pair = line.stripLeading().split(" = ", 2);
                ConfigDef.ConfigKey key = def.configKeys().get(pair[0]);
                if (key == null || !comparable(key) || text(pair[1]).equals(text(key.defaultValue))) continue;
                // Ids end in counters, times and random numbers.
                String value = key.name.endsWith(".id") ? pair[1].replaceAll("[0-9]+", "N") : text(pair[1]);
                seen.add(client + " " + key.name + "=" + value);
            }
        });
    }
}
