package org.apache.curator.test;

import java.io.Closeable;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import org.apache.zookeeper.ZooDefs.OpCode;

/**
 * Causes the fault for which TestLeaderSelectorEdges plugs a class into Apache's server. The first create below /mylock takes effect,
 * but its reply is lost with the connection. For the next six seconds, every request but a ping or a sync ends its connection.
 */
final class LostReplyProxy implements Closeable {
    static final String PROPERTY = "zookeeper.serverCnxnFactory";

    private static final Duration OUTAGE = Duration.ofSeconds(6);
    private static final int TYPE_OFFSET = 8; // after the frame's length and the xid
    private static final int PATH_OFFSET = 12;

    private final ServerSocket listener;
    private final int serverPort;
    private volatile Instant outageEnd;

    static boolean isWanted() {
        return System.getProperty(PROPERTY, "").endsWith(".ChaosMonkeyCnxnFactory");
    }

    LostReplyProxy(int port, int serverPort) throws IOException {
        this.listener = new ServerSocket(port, 0, InetAddress.getLoopbackAddress());
        this.serverPort = serverPort;
        spawn(() -> {
            while (!listener.isClosed()) {
                Socket client = listener.accept();
                spawn(() -> relay(client));
            }
        });
    }

    private void relay(Socket client) throws IOException {
        try (client; Socket server = new Socket(InetAddress.getLoopbackAddress(), serverPort)) {
            spawn(() -> {
                try (client) {
                    server.getInputStream().transferTo(client.getOutputStream());
                }
            });
            DataInputStream requests = new DataInputStream(client.getInputStream());
            server.getOutputStream().write(readFrame(requests).array()); // the handshake
            while (true) {
                ByteBuffer request = readFrame(requests);
                int type = request.getInt(TYPE_OFFSET);
                if (outageEnd != null && Instant.now().isBefore(outageEnd) && type != OpCode.ping && type != OpCode.sync) {
                    return;
                }
                if (outageEnd == null && (type == OpCode.create || type == OpCode.create2) && pathOf(request).startsWith("/mylock/")) {
                    outageEnd = Instant.now().plus(OUTAGE);
                    client.close();
                    server.getOutputStream().write(request.array());
                    return;
                }
                server.getOutputStream().write(request.array());
            }
        }
    }

    private static ByteBuffer readFrame(DataInputStream in) throws IOException {
        int length = in.readInt();
        ByteBuffer frame = ByteBuffer.allocate(Integer.BYTES + length).putInt(length);
        in.readFully(frame.array(), Integer.BYTES, length);
        return frame;
    }

    private static String pathOf(ByteBuffer request) {
        return new String(request.array(), PATH_OFFSET + Integer.BYTES, request.getInt(PATH_OFFSET), StandardCharsets.UTF_8);
    }

    private interface SocketTask {
        void run() throws IOException;
    }

    private static void spawn(SocketTask task) {
        Thread thread = new Thread(() -> {
            try {
                task.run();
            } catch (IOException closed) {
                // Every task ends with one of its sockets.
            }
        });
        thread.setDaemon(true);
        thread.start();
    }

    @Override
    public void close() {
        try {
            listener.close();
        } catch (IOException e) {
            throw new IllegalStateException(e);
        }
    }
}
