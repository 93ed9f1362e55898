package org.apache.curator.test;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import org.apache.zookeeper.server.quorum.QuorumPeerConfig;

/**
 * Runs Kalda's processes behind Curator's TestingServer and TestingCluster. Both start every server through a class of this name, so
 * this one takes its place by coming first on the class path.
 *
 * <p>Each member of a TestingCluster is one process. A TestingServer is an ensemble of three that start and stop together, and its
 * clients see only the first, which follows unless it has the newest history. With -Dkalda.standalone=true it is a standalone server.
 */
public final class ZooKeeperServerEmbeddedAdapter implements ZooKeeperMainFace {
    private static final int ENSEMBLE_SIZE = 3;
    private static final int FIRST_PORT = Integer.getInteger("kalda.firstPort");
    private static final int PORT_COUNT = Integer.getInteger("kalda.portCount");
    private static int portsUsed;

    private final List<KaldaProcess> processes = new ArrayList<>();
    private LostReplyProxy proxy;
    private int clientPort;

    @Override
    public void start(QuorumPeerConfigBuilder builder) {
        try {
            start(builder.buildProperties());
        } catch (Exception e) {
            kill();
            throw new FailedServerStartException(e);
        }
    }

    private void start(Properties config) throws IOException {
        // Tests change this setting by a static method of Apache's server.
        config.setProperty("reconfigEnabled", Boolean.toString(QuorumPeerConfig.isReconfigEnabled()));
        clientPort = Integer.parseInt(config.getProperty("clientPort"));
        if (config.stringPropertyNames().stream().anyMatch(key -> key.startsWith("server."))) {
            launch(config).awaitAnswer("ruok", "imok"); // The quorum needs members that are started later.
            return;
        }
        if (clientPort == 0) {
            clientPort = freePort();
        }
        int serverPort = clientPort;
        if (LostReplyProxy.isWanted()) {
            serverPort = freePort();
            proxy = new LostReplyProxy(clientPort, serverPort);
        }
        config.setProperty("clientPort", Integer.toString(serverPort));
        KaldaProcess visible = Boolean.getBoolean("kalda.standalone") ? launch(config) : launchEnsemble(config);
        visible.awaitAnswer("srvr", "Mode:");
    }

    /** The server lines have no client address, or Curator would find the other members in /zookeeper/config. */
    private KaldaProcess launchEnsemble(Properties config) throws IOException {
        for (int id = 1; id <= ENSEMBLE_SIZE; id++) {
            config.setProperty("server." + id, "127.0.0.1:" + freePort() + ":" + freePort());
        }
        for (int id = 1; id <= ENSEMBLE_SIZE; id++) {
            Properties member = new Properties();
            Path dataDir = Files.createDirectories(Path.of(config.getProperty("dataDir"), "member" + id));
            if (Files.exists(dataDir.resolve("zoo.cfg"))) {
                // New server lines would be a new version of /zookeeper/config, and fire watches that no test expects.
                try (InputStream in = Files.newInputStream(dataDir.resolve("zoo.cfg"))) {
                    member.load(in);
                }
            } else {
                member.putAll(config);
                member.setProperty("dataDir", dataDir.toString());
                Files.writeString(dataDir.resolve("myid"), Integer.toString(id));
            }
            if (id == 1) {
                member.setProperty("clientPort", config.getProperty("clientPort"));
            } else {
                member.remove("clientPort");
            }
            launch(member);
        }
        return processes.get(0);
    }

    private KaldaProcess launch(Properties config) throws IOException {
        KaldaProcess process = new KaldaProcess(config);
        processes.add(process);
        return process;
    }

    /** Ports come from this JVM's own range, so that nothing else takes that of a stopped server. */
    private static synchronized int freePort() throws IOException {
        IOException last = null;
        for (int attempt = 0; attempt < PORT_COUNT; attempt++) {
            try (ServerSocket socket = new ServerSocket(FIRST_PORT + portsUsed++ % PORT_COUNT, 1, InetAddress.getLoopbackAddress())) {
                return socket.getLocalPort();
            } catch (IOException taken) {
                last = taken;
            }
        }
        throw last;
    }

    @Override
    public int getClientPort() {
        return clientPort;
    }

    @Override
    public void kill() {
        stop(true);
    }

    @Override
    public void close() {
        stop(false);
    }

    private void stop(boolean forcibly) {
        if (proxy != null) {
            proxy.close();
        }
        processes.forEach(process -> process.stop(forcibly));
        processes.clear();
    }
}
