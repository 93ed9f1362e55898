import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.retry.RetryNTimes;

/** Works Curator's locks by commands on standard input, and answers each with a line "= RESULT". */
public class CuratorLock {
    public static void main(String[] args) throws Exception {
        try (CuratorFramework client = CuratorFrameworkFactory.newClient(args[0], new RetryNTimes(20, 500))) {
            client.start();
            InterProcessReadWriteLock shared = new InterProcessReadWriteLock(client, "/rw");
            Map<String, InterProcessLock> locks = Map.of(
                "mutex", new InterProcessMutex(client, "/mutex"), "read", shared.readLock(), "write", shared.writeLock());
            LeaderLatch latch = new LeaderLatch(client, "/latch", "curator");
            BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                String[] words = line.split(" ");
                String result = "ok";
                switch (words[0]) {
                    case "try" -> result = locks.get(words[1]).acquire(200, TimeUnit.MILLISECONDS) ? "ok" : "taken";
                    case "acquire" -> locks.get(words[1]).acquire();
                    case "release" -> locks.get(words[1]).release();
                    case "campaign" -> latch.start();
                    case "await" -> latch.await();
                    case "leader" -> result = latch.getLeader().getId();
                    default -> throw new IllegalArgumentException(line);
                }
                System.out.println("= " + result);
            }
        }
    }
}
