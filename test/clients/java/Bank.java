// Bank moves money with Kafka Streams, exactly once, until it is killed. Topic "transfers" has the payer as its key, and
// "ID PAYEE AMOUNT" as its value. One transaction debits the payer; after a repartition, another credits the payee. Each
// writes "ID TOTAL" for that account, to "debits" or "credits".
// Arguments: a folder for the stores, and one broker of each cluster on which the application is to run.
import java.util.*;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.Stores;

public class Bank {
    public static void main(String[] args) throws Exception {
        for (int i = 1; i < args.length; i++) {
            start(args[i], args[0] + "/" + i);
        }
        new CountDownLatch(1).await();
    }

    static void start(String broker, String folder) {
        Properties p = new Properties();
        p.put(StreamsConfig.APPLICATION_ID_CONFIG, "bank");
        p.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, broker);
        p.put(StreamsConfig.STATE_DIR_CONFIG, folder);
        p.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
        p.put(StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, 20);
        p.put(StreamsConfig.REPARTITION_PURGE_INTERVAL_MS_CONFIG, 5000);
        p.put(StreamsConfig.NUM_STREAM_THREADS_CONFIG, 2);
        p.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0);
        p.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        p.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);

        StreamsBuilder b = new StreamsBuilder();
        KStream<String, String> transfers = b.stream("transfers");
        book(transfers.groupByKey(), "debits");
        book(transfers.groupBy((payer, transfer) -> transfer.split(" ")[1]), "credits");
        KafkaStreams streams = new KafkaStreams(b.build(), p);
        streams.setUncaughtExceptionHandler(e -> {
            e.printStackTrace();
            return StreamThreadExceptionResponse.REPLACE_THREAD;
        });
        streams.start();
    }

    static void book(KGroupedStream<String, String> byAccount, String topic) {
        Aggregator<String, String, String> add = (account, transfer, before) -> {
            String[] fields = transfer.split(" ");
            long total = Long.parseLong(before.split(" ")[1]) + Long.parseLong(fields[2]);
            return fields[0] + " " + total;
        };
        byAccount.aggregate(() -> "none 0", add, Materialized.as(Stores.inMemoryKeyValueStore(topic))).toStream().to(topic);
    }
}
