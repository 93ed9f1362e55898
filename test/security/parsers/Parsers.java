// Parsers says what Apache's and the JDK's classes make of the inputs of this package. Each line of standard input is a
// kind and its arguments, in base64 between commas. The answers go to the file "answers" in the folder that the argument names.
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.*;
import java.lang.reflect.*;
import java.nio.file.*;
import java.security.URIParameter;
import java.util.*;
import java.util.stream.*;
import javax.security.auth.login.*;
import org.apache.kafka.common.config.*;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.kerberos.*;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.server.config.AbstractKafkaConfig;
import org.apache.kafka.server.util.CommandLineUtils;
import org.apache.zookeeper.common.X509Util;
import org.apache.zookeeper.common.ZKConfig;
import org.apache.zookeeper.server.quorum.QuorumPeerConfig;

public class Parsers {
    static Path input;

    public static void main(String[] args) throws Exception {
        input = Path.of(args[0], "input");
        System.setProperty("dir", "/etc");
        System.setProperty("empty", "");
        var in = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        try (var out = new PrintWriter(Files.newBufferedWriter(Path.of(args[0], "answers")))) {
            for (String line; (line = in.readLine()) != null; ) {
                String[] encoded = line.substring(0, line.length() - 1).split(",", -1);
                List<byte[]> raw = Stream.of(encoded).map(Base64.getDecoder()::decode).toList();
                String answer;
                try {
                    answer = answer(raw, raw.stream().map(b -> new String(b, UTF_8)).toList());
                } catch (NoSuchMethodException | NoSuchFieldException e) {
                    throw e;
                } catch (Exception e) {
                    answer = "(refused)";
                }
                out.print(Base64.getEncoder().encodeToString(answer.getBytes(UTF_8)) + "\n");
            }
        }
    }

    static String answer(List<byte[]> raw, List<String> f) throws Exception {
        switch (f.get(0)) {
            case "kafka":
                Files.write(input, raw.get(4));
                return kafka(f.get(1), f.get(2), f.get(3), f.subList(5, f.size()));
            case "zookeeper":
                Files.write(input, raw.get(4));
                try {
                    return zooKeeper(f.get(1), f.get(2), f.get(3), f.get(5));
                } finally {
                    System.getProperties().keySet().removeIf(k -> k.toString().startsWith("zookeeper."));
                }
            case "jaas-file":
                Files.write(input, raw.get(1));
                Configuration file = Configuration.getInstance("JavaLoginConfig", new URIParameter(input.toUri()));
                return f.stream().skip(2).map(s -> s + "{" + describe(file.getAppConfigurationEntry(s)) + "}")
                    .collect(Collectors.joining());
            case "jaas-inline":
                var parser = Class.forName("org.apache.kafka.common.security.JaasConfig").getConstructor(String.class, String.class);
                parser.setAccessible(true);
                return describe(((Configuration) parser.newInstance("S", f.get(1))).getAppConfigurationEntry("S"));
            case "mapping":
                var mapper = SslPrincipalMapper.fromRules(f.get(1));
                return user(() -> mapper.getName(f.get(2)));
            case "kerberos":
                var namer = KerberosShortNamer.fromUnparsedRules("HOME", f.subList(2, f.size()));
                return user(() -> namer.shortName(KerberosName.parse(f.get(1))));
            default:
                throw new NoSuchMethodException(f.get(0));
        }
    }

    static String user(java.util.concurrent.Callable<String> map) {
        try {
            return map.call();
        } catch (Exception e) {
            return "(no user)";
        }
    }

    // An option without a name, which Kafka makes of a stray symbol, fails in the TreeMap. That counts as a refusal.
    static String describe(AppConfigurationEntry[] modules) {
        var text = new StringBuilder();
        for (var m : modules == null ? new AppConfigurationEntry[0] : modules) {
            text.append(m.getLoginModuleName()).append(m.getControlFlag().toString().replace("LoginModuleControlFlag:", ""));
            new TreeMap<String, Object>(m.getOptions()).forEach((k, v) -> text.append(" <" + k + ">=<" + v + ">"));
            text.append(";");
        }
        return text.toString();
    }

    // The key's definition is the broker's. Class names are read as strings, and keys that 4.4 lacks by the given type.
    static String kafka(String key, String type, String fallback, List<String> overrides) throws Exception {
        Properties properties = Utils.loadProps(input.toString());
        properties.putAll(CommandLineUtils.parseKeyValueArgs(overrides));
        if (key.equals("super.users")) {
            return ((Set<?>) authorizer("getConfiguredSuperUsers", properties)).stream().map(Object::toString).sorted()
                .collect(Collectors.joining(";"));
        }
        if (key.equals("allow.everyone.if.no.acl.found")) {
            return "" + authorizer("getDefaultResult", properties).toString().equals("ALLOWED");
        }
        var definition = AbstractKafkaConfig.CONFIG_DEF.configKeys().get(key);
        var one = definition != null && !type.equals("CLASS") ? new ConfigDef().define(definition)
            : new ConfigDef().define(key, ConfigDef.Type.valueOf(type.replace("CLASS", "STRING")), fallback, ConfigDef.Importance.LOW, "");
        Object value = new AbstractConfig(one, properties, false).values().get(key);
        if (value instanceof List<?> list) {
            return list.stream().map(Object::toString).collect(Collectors.joining(","));
        }
        return value instanceof Password p ? p.value() : Objects.toString(value, "");
    }

    static Object authorizer(String name, Properties properties) throws Exception {
        Method method = StandardAuthorizer.class.getDeclaredMethod(name, Map.class);
        method.setAccessible(true);
        return method.invoke(null, properties);
    }

    static final Map<String, String> FIELDS = Map.of(
        "portUnification", "shouldUsePortUnification", "sslQuorum", "sslQuorum", "reconfigEnabled", "reconfigEnabled",
        "quorum.auth.enableSasl", "quorumEnableSasl", "quorum.auth.learnerRequireSasl", "quorumLearnerRequireSasl",
        "quorum.auth.serverRequireSasl", "quorumServerRequireSasl", "quorum.auth.server.saslLoginContext", "quorumServerLoginContext");

    // ZooKeeper's parser keeps a few keys, and makes system properties of the others. The server reads many of those once, when a
    // class is loaded, so the last lines repeat its comparisons.
    static String zooKeeper(String key, String type, String fallback, String flag) throws Exception {
        if (!flag.isEmpty()) {
            String[] property = flag.substring(2).split("=", 2);
            System.setProperty(property[0], property[1]);
        }
        QuorumPeerConfig.setReconfigEnabled(false);
        var config = new QuorumPeerConfig();
        config.parse(input.toString());
        if (FIELDS.containsKey(key)) {
            Field field = QuorumPeerConfig.class.getDeclaredField(FIELDS.get(key));
            field.setAccessible(true);
            return field.get(config).toString();
        }
        String value = System.getProperty("zookeeper." + key, fallback);
        if (key.startsWith("metricsProvider.")) {
            value = config.getMetricsProviderConfiguration().getProperty(key.substring("metricsProvider.".length()), fallback);
        }
        if (key.endsWith(".clientAuth")) {
            return X509Util.ClientAuth.fromPropertyValue(value).name().toLowerCase(Locale.ROOT);
        }
        if (key.startsWith("ssl.")) {
            var tls = new ZKConfig();
            tls.setProperty(key, value);
            return "" + tls.getBoolean(key);
        }
        if (type.equals("LIST")) {
            return Stream.of(value.split(",")).map(String::trim).filter(s -> !s.isEmpty()).collect(Collectors.joining(","));
        }
        return switch (key) {
            case "skipACL" -> value.equals("yes") ? "yes" : "no";
            case "forceSync" -> value.equals("no") ? "no" : "yes";
            case "kerberos.removeHostFromPrincipal", "kerberos.removeRealmFromPrincipal" -> "" + value.equals("true");
            default -> type.equals("BOOLEAN") ? "" + Boolean.parseBoolean(value) : value;
        };
    }
}
