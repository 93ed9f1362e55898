// Logins FILE...: with each file's client settings, writes a record and reads it back. The outcome, "round trip" or the
// exception, goes to FILE.out. With test.reauthenticate set, it writes until the producer has re-authenticated.
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.Utils;

public class Logins {
    public static void main(String[] files) throws Exception {
        for (String file : files) {
            String outcome = "";
            try {
                outcome = roundTrip(Utils.loadProps(file));
            } catch (Exception e) {
                for (Throwable cause = e; cause != null; cause = cause.getCause()) outcome += cause + "\n";
            }
            Files.writeString(Path.of(file + ".out"), outcome);
        }
    }

    static String roundTrip(Properties settings) throws Exception {
        var partition = new TopicPartition("logins", 0);
        long offset;
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            long deadline = System.currentTimeMillis() + 60_000;
            while (true) {
                offset = producer.send(new ProducerRecord<>(partition.topic(), "round trip")).get().offset();
                if (!settings.containsKey("test.reauthenticate") || reauthenticated(producer)) break;
                if (System.currentTimeMillis() > deadline) return "no re-authentication";
                Thread.sleep(100);
            }
        }
        settings.put("fetch.max.wait.ms", "10");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(partition));
            consumer.seek(partition, offset);
            return consumer.poll(Duration.ofMinutes(1)).iterator().next().value();
        }
    }

    static boolean reauthenticated(Producer<?, ?> producer) {
        return producer.metrics().values().stream().anyMatch(metric ->
                metric.metricName().name().equals("successful-reauthentication-total") && (Double) metric.metricValue() > 0);
    }
}
