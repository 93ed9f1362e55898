import java.nio.file.Path;
import java.util.stream.Collectors;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.ZKClientConfig;

/** For each client configuration file, creates a node for its creator only, and prints its ACL or the refusal. */
public class SecureZooClient {
    @SuppressWarnings("try") // Nothing interrupts this thread.
    public static void main(String[] files) throws Exception {
        for (String file : files) {
            ZKClientConfig config = new ZKClientConfig(Path.of(file));
            String outcome;
            try (ZooKeeper zk = new ZooKeeper(config.getProperty("connect"), 120_000, event -> { }, config)) {
                String path = zk.create("/java-", null, ZooDefs.Ids.CREATOR_ALL_ACL, CreateMode.EPHEMERAL_SEQUENTIAL);
                zk.setData(path, new byte[200_000], 0);
                if (zk.getData(path, false, null).length != 200_000) {
                    throw new AssertionError("wrong data");
                }
                outcome = zk.getACL(path, null).stream()
                    .map(acl -> acl.getId().getScheme() + ":" + acl.getId().getId()).sorted().collect(Collectors.joining(" "));
            } catch (KeeperException e) {
                outcome = "refused " + e.code();
            }
            System.out.println(file + " " + outcome);
        }
        System.exit(0);
    }
}
