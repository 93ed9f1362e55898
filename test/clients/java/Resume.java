import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Java's consumer for test/mirror, whose package comment describes the arguments and the output. */
public final class Resume {
    public static void main(String[] args) {
        var settings = new Properties();
        for (String setting : Arrays.copyOfRange(args, 1, args.length)) {
            String[] keyAndValue = setting.split("=", 2);
            settings.put(keyAndValue[0], keyAndValue[1]);
        }
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[0].split(",")));
            while (!Files.exists(Path.of("stop"))) {
                for (var r : consumer.poll(Duration.ofMillis(500))) {
                    System.out.print("record " + r.topic() + "-" + r.partition() + " " + r.offset() + " " + r.value() + "\n");
                }
            }
            consumer.commitSync();
        }
    }
}
