import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.AtomicValue;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.barriers.DistributedDoubleBarrier;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.locks.Lease;
import org.apache.curator.framework.recipes.nodes.GroupMember;
import org.apache.curator.framework.recipes.queue.SimpleDistributedQueue;
import org.apache.curator.retry.RetryNTimes;

/** Works Curator's recipes by commands on standard input, and answers each with a line "= RESULT". */
public class CuratorPeer {
    private final CuratorFramework client;
    private final Map<String, InterProcessLock> locks;
    private final InterProcessSemaphoreV2 semaphore;
    private final LeaderLatch latch;
    private final DistributedAtomicLong counter;
    private final SimpleDistributedQueue queue;
    private final DistributedDoubleBarrier barrier;
    private final GroupMember member;
    private final CuratorCache cache;
    private Lease lease;

    public static void main(String[] args) throws Exception {
        try (CuratorFramework client = CuratorFrameworkFactory.newClient(args[0], new RetryNTimes(100, 500))) {
            client.start();
            CuratorPeer peer = new CuratorPeer(client);
            BufferedReader in = new BufferedReader(new InputStreamReader(System.in, UTF_8));
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                System.out.println("= " + peer.run(line.split(" ")));
            }
        }
    }

    private CuratorPeer(CuratorFramework client) {
        this.client = client;
        InterProcessReadWriteLock shared = new InterProcessReadWriteLock(client, "/rw");
        locks = Map.of(
            "mutex", new InterProcessMutex(client, "/mutex"), "read", shared.readLock(), "write", shared.writeLock());
        semaphore = new InterProcessSemaphoreV2(client, "/semaphore", 2);
        latch = new LeaderLatch(client, "/latch", "curator");
        counter = new DistributedAtomicLong(client, "/counter", new RetryNTimes(1000, 5));
        queue = new SimpleDistributedQueue(client, "/queue/items");
        barrier = new DistributedDoubleBarrier(client, "/barrier", 2);
        member = new GroupMember(client, "/group", "curator", "old".getBytes(UTF_8));
        cache = CuratorCache.build(client, "/tree");
    }

    private Object run(String[] words) throws Exception {
        String argument = words[words.length - 1];
        Object result = "ok";
        switch (words[0]) {
            case "try" -> result = locks.get(argument).acquire(200, TimeUnit.MILLISECONDS) ? "ok" : "taken";
            case "acquire" -> locks.get(argument).acquire();
            case "release" -> locks.get(argument).release();
            case "try-lease" -> result = semaphore.acquire(500, TimeUnit.MILLISECONDS) != null ? "ok" : "taken";
            case "lease" -> lease = semaphore.acquire();
            case "return-lease" -> lease.close();
            case "campaign" -> latch.start();
            case "await" -> latch.await();
            case "leader" -> result = latch.getLeader().getId();
            case "increment" -> {
                AtomicValue<Long> value = counter.increment();
                result = value.succeeded() ? "ok" : "conflict";
            }
            case "count" -> result = counter.get().postValue();
            case "offer" -> queue.offer(argument.getBytes(UTF_8));
            case "take" -> result = text(queue.take());
            case "enter" -> barrier.enter();
            case "leave" -> barrier.leave();
            case "join" -> member.start();
            case "announce" -> member.setThisData(argument.getBytes(UTF_8));
            case "member" -> result = text(member.getCurrentMembers().get(argument));
            case "watch" -> cache.start();
            case "cached" -> result = cache.get(argument).map(znode -> text(znode.getData())).orElse("none");
            case "set" -> client.create().orSetData().creatingParentsIfNeeded().forPath(words[1], argument.getBytes(UTF_8));
            default -> throw new IllegalArgumentException(words[0]);
        }
        return result;
    }

    private static String text(byte[] data) {
        return data == null ? "none" : new String(data, UTF_8);
    }
}
