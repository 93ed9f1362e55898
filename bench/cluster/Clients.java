import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Runs Apache's clients with their default settings, for java.go. It reads one command a line:
 * "produce ADDRESS TOPIC", "consume ADDRESS TOPIC", "count" or "stop". It answers each with the number of
 * records completed so far, and exits on any error.
 *
 * <p>"steady ADDRESS TOPIC PRODUCERS CONSUMERS RATE" starts a load with a fixed rate. "open NANOSECONDS" selects
 * the records that are due in that time. "close NANOSECONDS" waits at most that long for them, and answers with
 * their number and a line for each: the nanoseconds until it was offered, and until it was consumed.
 */
public class Clients {
    static final int GROUP_MEMBERS = 3;
    // A partition has 32,256 records. A consumer rewinds before their end, where a fetch would wait for more.
    static final long REWIND_OFFSET = 28_000;

    static final LongAdder completed = new LongAdder();
    static final Window window = new Window();
    static volatile boolean running;

    public static void main(String[] args) throws Exception {
        PrintStream replies = System.out;
        System.setOut(System.err); // The clients' log must not mix with the replies.
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        var commands = new BufferedReader(new InputStreamReader(System.in));
        var threads = new ArrayList<Thread>();
        for (String line; (line = commands.readLine()) != null; ) {
            String[] words = line.split(" ");
            switch (words[0]) {
                case "produce" -> start(threads, 1, started -> produce(words[1], words[2], started));
                case "consume" -> start(threads, GROUP_MEMBERS, started -> consume(words[1], words[2], started));
                case "steady" -> startSteady(threads, words);
                case "open" -> window.open(Long.parseLong(words[1]));
                case "close" -> {
                    replies.print(window.close(Long.parseLong(words[1])));
                    replies.flush();
                    continue;
                }
                case "stop" -> stop(threads);
                case "count" -> { }
                default -> throw new IllegalArgumentException(line);
            }
            replies.println(completed.sum());
        }
        Runtime.getRuntime().halt(0);
    }

    static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    interface Client {
        void run(CountDownLatch started);
    }

    /** Starts clients, and waits until each has completed a record. */
    static void start(List<Thread> threads, int clients, Client client) throws InterruptedException {
        running = true;
        var latches = new ArrayList<CountDownLatch>();
        for (int i = 0; i < clients; i++) {
            var started = new CountDownLatch(1);
            var thread = new Thread(() -> client.run(started));
            latches.add(started);
            threads.add(thread);
            thread.start();
        }
        for (var started : latches) {
            if (!started.await(2, TimeUnit.MINUTES)) {
                throw new IllegalStateException("a client completed no record within 2 minutes");
            }
        }
    }

    static void stop(List<Thread> threads) throws InterruptedException {
        running = false;
        for (Thread thread : threads) {
            thread.join();
        }
        threads.clear();
    }

    static void produce(String address, String topic, CountDownLatch started) {
        byte[] value = new byte[100];
        new Random(1).nextBytes(value);
        Callback acknowledged = (metadata, error) -> {
            if (error != null) {
                fail(error);
            }
            completed.increment();
            started.countDown();
        };
        Map<String, Object> config = Map.of("bootstrap.servers", address);
        try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
            while (running) {
                producer.send(new ProducerRecord<>(topic, value), acknowledged);
            }
        }
    }

    static void consume(String address, String topic, CountDownLatch started) {
        Map<String, Object> config =
            Map.of("bootstrap.servers", address, "group.id", topic, "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (running) {
                var records = consumer.poll(Duration.ofMillis(100));
                completed.add(records.count());
                for (var partition : records.partitions()) {
                    started.countDown();
                    if (consumer.position(partition) >= REWIND_OFFSET) {
                        consumer.seek(partition, 0);
                    }
                }
            }
        }
    }

    static void startSteady(List<Thread> threads, String[] words) throws InterruptedException {
        int producers = Integer.parseInt(words[3]);
        int consumers = Integer.parseInt(words[4]);
        int rate = Integer.parseInt(words[5]);
        start(threads, 1, started -> produceAtRate(words[1], words[2], producers, rate, started));
        start(threads, consumers, started -> consumeAndTime(words[1], words[2], started));
    }

    /** Gives keyed records to the producers in turn. A value begins with when it was due, and when it was offered. */
    static void produceAtRate(String address, String topic, int count, int rate, CountDownLatch started) {
        Callback acknowledged = (metadata, error) -> {
            if (error != null) {
                fail(error);
            }
            started.countDown();
        };
        var producers = new ArrayList<KafkaProducer<byte[], byte[]>>();
        for (int i = 0; i < count; i++) {
            Map<String, Object> config = Map.of("bootstrap.servers", address);
            producers.add(new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer()));
            producers.get(i).partitionsFor(topic);
        }
        var random = new Random(1);
        long due = System.nanoTime();
        for (int i = 0; running; i = (i + 1) % count, due += 1_000_000_000L / rate) {
            while (System.nanoTime() < due) {
                LockSupport.parkNanos(due - System.nanoTime());
            }
            byte[] key = ByteBuffer.allocate(4).putInt(random.nextInt()).array();
            byte[] value = ByteBuffer.allocate(1024).putLong(due).putLong(System.nanoTime()).array();
            window.offer(due);
            producers.get(i).send(new ProducerRecord<>(topic, key, value), acknowledged);
        }
        producers.forEach(KafkaProducer::close);
    }

    static void consumeAndTime(String address, String topic, CountDownLatch started) {
        Map<String, Object> config = Map.of("bootstrap.servers", address, "group.id", topic);
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (running) {
                var records = consumer.poll(Duration.ofMillis(100));
                long now = System.nanoTime();
                completed.add(records.count());
                for (var record : records) {
                    var value = ByteBuffer.wrap(record.value());
                    window.consume(value.getLong(0), value.getLong(8), now);
                    started.countDown();
                }
            }
        }
    }

    /** Collects the times of the records that are due in an interval. All times are from System.nanoTime. */
    static class Window {
        private long from, to, lastDue;
        private int offered;
        private final List<long[]> times = new ArrayList<>();

        synchronized void open(long length) {
            from = System.nanoTime();
            to = from + length;
            offered = 0;
            times.clear();
        }

        synchronized void offer(long due) {
            lastDue = due;
            if (from <= due && due < to) {
                offered++;
            }
        }

        synchronized void consume(long due, long offeredAt, long now) {
            if (from <= due && due < to) {
                times.add(new long[] {offeredAt - due, now - due});
            }
        }

        synchronized String close(long limit) throws InterruptedException {
            long deadline = System.nanoTime() + limit;
            while (lastDue < to || times.size() != offered) {
                if (System.nanoTime() > deadline) {
                    throw new IllegalStateException("consumed " + times.size() + " records of a window of " + offered);
                }
                wait(50);
            }
            var lines = new StringBuilder().append(offered).append('\n');
            times.forEach(t -> lines.append(t[0]).append(' ').append(t[1]).append('\n'));
            return lines.toString();
        }
    }
}
