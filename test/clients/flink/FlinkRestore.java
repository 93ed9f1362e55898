import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import org.apache.flink.api.common.JobID;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.runtime.execution.ExecutionState;
import org.apache.flink.runtime.jobgraph.SavepointRestoreSettings;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.runtime.minicluster.MiniClusterConfiguration;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.operators.AbstractStreamOperator;
import org.apache.flink.streaming.api.operators.OneInputStreamOperator;
import org.apache.flink.streaming.runtime.streamrecord.StreamRecord;

/**
 * A Flink job copies a topic exactly once, on a cluster inside this process. The checks trigger every checkpoint
 * themselves, and so know which transactions are open at each restore. Each check continues from the one before.
 * The arguments are a broker's address, a TransactionNamingStrategy and a temporary folder.
 */
public final class FlinkRestore extends Checks {
    private static final int STEP = 200;

    private static volatile boolean hangAfterSnapshot;
    private static TransactionNamingStrategy naming;
    private static Configuration configuration;
    private static MiniCluster flink;
    private static NumberTopic input;
    private static NumberTopic output;
    private static JobID job;
    private static String lastCheckpoint;

    public static void main(String[] args) throws Exception {
        begin(args[0]);
        naming = TransactionNamingStrategy.valueOf(args[1]);
        input = new NumberTopic("flink-in");
        output = new NumberTopic("flink-out");
        startFlink(Path.of(args[2]));
        check("a checkpoint commits the records", FlinkRestore::checkpointCommits);
        check("a restore commits the open transactions of its checkpoint", FlinkRestore::restoreCommits);
        check("a restore with fewer tasks aborts the transactions after its checkpoint", FlinkRestore::restoreAborts);
        check("the source commits its offsets", () -> input.awaitConsumedBy(input.name));
        flink.close();
        finish();
    }

    private static void checkpointCommits() throws Exception {
        submit(2, SavepointRestoreSettings.none());
        input.append(STEP);
        output.awaitWritten(STEP);
        output.awaitExactly(0);
        lastCheckpoint = flink.triggerCheckpoint(job).get();
        output.awaitExactly(STEP);
    }

    /** New producers end the transactions, with the producer ids and epochs that the checkpoint holds. */
    private static void restoreCommits() throws Exception {
        input.append(STEP);
        output.awaitWritten(2 * STEP);
        lastCheckpoint = cancelBeforeCommit();
        output.awaitExactly(STEP);
        submit(2, SavepointRestoreSettings.forPath(lastCheckpoint));
        output.awaitExactly(2 * STEP);
    }

    /** The newest checkpoint is lost. The sink repeats the commits of the one before, and aborts what came later. */
    private static void restoreAborts() throws Exception {
        input.append(STEP);
        output.awaitWritten(3 * STEP);
        cancelBeforeCommit();
        submit(1, SavepointRestoreSettings.forPath(lastCheckpoint));
        output.awaitWritten(4 * STEP);
        output.awaitExactly(2 * STEP);
        flink.triggerCheckpoint(job).get();
        output.awaitExactly(3 * STEP);
    }

    /** Takes a checkpoint, ends the job with that checkpoint's transactions open, and returns its path. */
    private static String cancelBeforeCommit() throws Exception {
        hangAfterSnapshot = true;
        String checkpoint = flink.triggerCheckpoint(job).get();
        var ended = flink.requestJobResult(job);
        flink.cancelJob(job).get();
        ended.get();
        hangAfterSnapshot = false;
        return checkpoint;
    }

    private static void startFlink(Path folder) throws Exception {
        configuration = Configuration.fromMap(Map.of(
                "execution.checkpointing.interval", "10000 d",
                "execution.checkpointing.dir", folder.resolve("checkpoints").toUri().toString(),
                "execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION",
                "restart-strategy.type", "none", // A restart would hide an error from the broker.
                "heartbeat.timeout", "5 min",
                "io.tmp.dirs", folder.toString(),
                "web.tmpdir", folder.toString(),
                "rest.address", "127.0.0.1",
                "rest.bind-address", "127.0.0.1",
                "jobmanager.bind-host", "127.0.0.1"));
        // Only the test may take checkpoints. By default, Flink takes one as soon as a job runs, and its sources wait for it.
        configuration.setString("execution.checkpointing.min-pause", "10000 d");
        configuration.setString("pipeline.sources.pause-until-first-checkpoint", "false");
        flink = new MiniCluster(new MiniClusterConfiguration.Builder()
                .setConfiguration(configuration)
                .setCommonBindAddress("127.0.0.1")
                .withRandomPorts()
                .setNumSlotsPerTaskManager(2)
                .build());
        flink.start();
    }

    private static void submit(int parallelism, SavepointRestoreSettings restore) throws Exception {
        var settings = settings(Map.of());
        var source = KafkaSource.<String>builder()
                .setProperties(settings)
                .setTopics(input.name)
                .setGroupId(input.name)
                .setValueOnlyDeserializer(new SimpleStringSchema())
                .build();
        var sink = KafkaSink.<String>builder()
                .setKafkaProducerConfig(settings)
                .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
                .setTransactionalIdPrefix(output.name)
                .setTransactionNamingStrategy(naming)
                .setProperty("transaction.timeout.ms", "900000") // Flink's default is above a broker's default limit.
                .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                        .setTopic(output.name)
                        .setKeySerializationSchema(new SimpleStringSchema())
                        .setValueSerializationSchema(new SimpleStringSchema())
                        .build())
                .build();
        var environment = new StreamExecutionEnvironment(configuration);
        environment.setParallelism(parallelism);
        environment.fromSource(source, WatermarkStrategy.noWatermarks(), "source").uid("source")
                .transform("hang", Types.STRING, new HangAfterSnapshot()).uid("hang")
                .sinkTo(sink).uid("sink");
        var graph = environment.getStreamGraph().getJobGraph();
        that(graph.getNumberOfVertices() == 1, "the operators do not share a task");
        graph.setSavepointRestoreSettings(restore);
        job = flink.submitJob(graph).get().getJobID();
        until(() -> runningTasks() == parallelism, "running tasks");
    }

    private static int runningTasks() throws Exception {
        var graph = flink.getExecutionGraph(job).get();
        that(!graph.getState().isTerminalState(), "the job is", graph.getState());
        int running = 0;
        for (var task : graph.getAllExecutionVertices()) {
            if (task.getExecutionState() == ExecutionState.RUNNING) {
                running++;
            }
        }
        return running;
    }

    /** Passes records on. On demand it blocks its task after a snapshot, so the sink is never told to commit. */
    private static final class HangAfterSnapshot extends AbstractStreamOperator<String>
            implements OneInputStreamOperator<String, String> {
        private static final long serialVersionUID = 1;

        @Override
        public void processElement(StreamRecord<String> record) {
            this.output.collect(record);
        }

        @Override
        public void prepareSnapshotPreBarrier(long checkpoint) {
            if (hangAfterSnapshot) {
                var mailbox = getContainingTask().getMailboxExecutorFactory().createExecutor(-1);
                mailbox.execute(() -> new CountDownLatch(1).await(), "hang until the job is canceled");
            }
        }
    }
}
