// Verdicts IN OUT: copies internal/security/strimzi/testdata/verdicts.txt, with the verdicts that Strimzi's validator gives.
// It is its own identity provider, on the loopback interface.
import com.fasterxml.jackson.databind.*;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.nimbusds.jose.*;
import com.nimbusds.jose.crypto.RSASSASigner;
import com.nimbusds.jose.jwk.*;
import com.nimbusds.jose.jwk.gen.RSAKeyGenerator;
import com.sun.net.httpserver.HttpServer;
import io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler;
import java.net.InetSocketAddress;
import java.nio.file.*;
import java.util.*;
import java.util.function.UnaryOperator;
import javax.security.auth.callback.Callback;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.JaasContext;
import org.apache.kafka.common.security.oauthbearer.*;

public class Verdicts {
    static final ObjectMapper JSON = new ObjectMapper();
    static final List<String> tokens = new ArrayList<>();
    static HttpServer provider;

    public static void main(String[] files) throws Exception {
        RSAKey key = new RSAKeyGenerator(2048).keyID("k").keyUse(KeyUse.SIGNATURE).generate();
        provider = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        serve("/keys", form -> new JWKSet(key).toString());
        serve("/keys-without-use", form -> new JWKSet(new RSAKey.Builder(key).keyUse(null).build()).toString());
        serve("/introspect", form -> new String(Base64.getUrlDecoder().decode(form.split("\\.")[1])));
        serve("/userinfo", form -> "{\"sub\":\"info\"}");
        provider.start();
        try {
            var out = new ArrayList<String>();
            for (String line : Files.readAllLines(Path.of(files[0]))) {
                String[] words = line.split(" ", 2);
                if (!words[0].equals("=")) out.add(line);
                switch (words[0]) {
                    case "tokens" -> sign(key, JSON.readTree(words[1]));
                    case "options" -> out.add("= " + judge(words[1]));
                    case "filter" -> out.add("= " + judge("$KEYS oauth.custom.claim.check=" + JSON.writeValueAsString(words[1])));
                }
            }
            Files.write(Path.of(files[1]), out);
        } finally {
            provider.stop(0);
        }
    }

    static void serve(String path, UnaryOperator<String> answer) {
        provider.createContext(path, exchange -> {
            byte[] body = answer.apply(new String(exchange.getRequestBody().readAllBytes())).getBytes();
            exchange.getResponseHeaders().set("Content-Type", "application/json");
            exchange.sendResponseHeaders(200, body.length);
            exchange.getResponseBody().write(body);
            exchange.close();
        });
    }

    static void sign(RSAKey key, JsonNode list) throws Exception {
        tokens.clear();
        long now = System.currentTimeMillis() / 1000;
        for (JsonNode changes : list) {
            ObjectNode claims = JSON.createObjectNode().put("sub", "a").put("iss", "https://issuer.test").put("aud", "kafka")
                    .put("typ", "Bearer").put("active", true).put("iat", now).put("exp", now + 3600);
            claims.setAll((ObjectNode) changes);
            claims.properties().removeIf(claim -> claim.getValue().asText().equals("-"));
            var token = new JWSObject(new JWSHeader.Builder(JWSAlgorithm.RS256).keyID("k").build(), new Payload(claims.toString()));
            token.sign(new RSASSASigner(key));
            tokens.add(token.serialize());
        }
    }

    static String judge(String options) throws Exception {
        options = options.replace("$KEYS", "oauth.jwks.endpoint.uri=\"$URL/keys\" oauth.valid.issuer.uri=\"https://issuer.test\"")
                .replace("$URL", "http://127.0.0.1:" + provider.getAddress().getPort());
        // Without an id of its own, a handler may get the validator of one with similar options.
        String entry = OAuthBearerLoginModule.class.getName() + " required oauth.config.id=x" + UUID.randomUUID() + " " + options + ";";
        var modules = JaasContext.loadClientContext(Map.of("sasl.jaas.config", new Password(entry))).configurationEntries();
        var handler = new JaasServerOauthValidatorCallbackHandler();
        try {
            handler.configure(Map.of(), "OAUTHBEARER", modules);
        } catch (RuntimeException e) {
            return "invalid";
        }
        var verdicts = new StringJoiner(",");
        for (String token : tokens) {
            var callback = new OAuthBearerValidatorCallback(token);
            try {
                handler.handle(new Callback[] {callback});
                verdicts.add(callback.token().principalName());
            } catch (RuntimeException e) {
                verdicts.add("-");
            }
        }
        handler.close();
        return verdicts.toString();
    }
}
