import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts the image of the first argument with Testcontainers' classes for Apache's and Confluent's images. */
final class KafkaModules {
    private static final Duration LIMIT = Duration.ofMinutes(3);

    public static void main(String[] args) throws Exception {
        DockerImageName image = DockerImageName.parse(args[0]);
        try (var kafka = new KafkaContainer(image.asCompatibleSubstituteFor("apache/kafka"))) {
            kafka.withStartupTimeout(LIMIT).start();
            writeAndRead(kafka.getBootstrapServers());
            System.out.println("ok KafkaContainer");
        }
        try (var kafka = new ConfluentKafkaContainer(image.asCompatibleSubstituteFor("confluentinc/cp-kafka"))) {
            kafka.withStartupTimeout(LIMIT).start();
            writeAndRead(kafka.getBootstrapServers());
            System.out.println("ok ConfluentKafkaContainer");
        }
    }

    private static void writeAndRead(String bootstrap) throws Exception {
        Map<String, Object> settings =
            Map.of("bootstrap.servers", bootstrap, "group.id", "g", "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            producer.send(new ProducerRecord<>("t", "hello")).get();
            consumer.subscribe(List.of("t"));
            String value = consumer.poll(LIMIT).iterator().next().value();
            if (!value.equals("hello")) throw new AssertionError(value);
        }
    }
}
