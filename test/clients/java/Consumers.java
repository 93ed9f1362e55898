import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Java's consumers for test/failover, whose package comment describes the input and the output. */
public final class Consumers {
    private static final String TOPIC = System.getenv("TOPIC");
    private static final int PARTITIONS = Integer.parseInt(System.getenv("PARTITIONS"));

    public static void main(String[] args) {
        var input = new Scanner(System.in);
        while (input.hasNext()) {
            String mode = input.next();
            String group = input.next();
            var thread = new Thread(() -> consume(mode, group));
            thread.setUncaughtExceptionHandler((t, error) -> System.out.println("died " + group + " " + error));
            thread.setDaemon(true);
            thread.start();
        }
    }

    private static void consume(String mode, String group) {
        Map<String, Object> settings = Map.of("bootstrap.servers", System.getenv("BOOTSTRAP"), "group.id", group);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            if (mode.equals("assign")) {
                consumer.assign(IntStream.range(0, PARTITIONS).mapToObj(p -> new TopicPartition(TOPIC, p)).toList());
            } else {
                consumer.subscribe(List.of(TOPIC));
            }
            while (true) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println("record " + group + " " + record.partition() + " " + record.value());
                }
            }
        }
    }
}
