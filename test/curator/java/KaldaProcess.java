package org.apache.curator.test;

import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.ProcessBuilder.Redirect;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Properties;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;

/** One run of the binary -Dkalda.binary as a ZooKeeper server. Its output is appended to -Dkalda.log. */
final class KaldaProcess {
    private static final Duration START_LIMIT = Duration.ofMinutes(1);

    private final Process process;
    private final String clientPort;

    KaldaProcess(Properties config) throws IOException {
        clientPort = config.getProperty("clientPort");
        config.setProperty("admin.enableServer", "false");
        config.setProperty("4lw.commands.whitelist", "*");
        Path file = Path.of(config.getProperty("dataDir"), "zoo.cfg");
        try (OutputStream out = Files.newOutputStream(file)) {
            config.store(out, null);
        }
        ProcessBuilder builder = new ProcessBuilder(System.getProperty("kalda.binary"), "zookeeper", file.toString());
        builder.environment().put("SERVER_JVMFLAGS", serverFlags());
        process = builder.redirectErrorStream(true).redirectOutput(Redirect.appendTo(new File(System.getProperty("kalda.log")))).start();
    }

    /** Returns the system properties that a server inside this JVM would read. */
    private static String serverFlags() {
        return System.getProperties().stringPropertyNames().stream()
            .filter(key -> key.matches("(zookeeper|znode|readonlymode)\\..*") && !key.equals(LostReplyProxy.PROPERTY))
            .map(key -> "-D" + key + "=" + System.getProperty(key))
            .collect(Collectors.joining(" "));
    }

    /** Waits until the answer to a four-letter word contains a text. */
    void awaitAnswer(String word, String text) throws IOException {
        long began = System.nanoTime();
        while (!ask(word).contains(text)) {
            if (!process.isAlive() || System.nanoTime() - began > START_LIMIT.toNanos()) {
                throw new IOException("the server on port " + clientPort + " did not start: see " + System.getProperty("kalda.log"));
            }
            LockSupport.parkNanos(Duration.ofMillis(20).toNanos());
        }
    }

    private String ask(String word) {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), Integer.parseInt(clientPort))) {
            socket.setSoTimeout((int) START_LIMIT.toMillis());
            socket.getOutputStream().write(word.getBytes(StandardCharsets.US_ASCII));
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException notYet) {
            return "";
        }
    }

    void stop(boolean forcibly) {
        if (forcibly) {
            process.destroyForcibly();
        } else {
            process.destroy();
        }
        process.onExit().join();
    }
}
