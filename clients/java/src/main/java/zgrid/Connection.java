//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import javax.net.ssl.SSLException;

/**
 * A non-blocking connection to one endpoint: the DNS lookup, TCP and TLS. It has no timeout of its own.
 *
 * <p>While no address of the host has accepted, it tries another one every 250 ms and keeps the earlier attempts
 * running (RFC 8305). A dead or outdated address therefore costs little, and a distant one is never cut off.
 */
final class Connection {
    private static final int STAGGER = 250;
    private static final int PIECE = 1 << 17; // The JVM keeps a buffer as large as the largest write

    private final String endpoint;
    private final Credentials credentials;
    private final Resolver resolver;
    private final Selector selector;
    private final Object attachment;
    private final CompletableFuture<List<InetAddress>> firstLookup;
    private final Set<InetAddress> tried = new HashSet<>();
    private final List<SocketChannel> attempts = new ArrayList<>();
    private final Deque<ByteBuffer> unsent = new ArrayDeque<>();
    private long nextAttemptAt = Long.MIN_VALUE;
    private IOException failure; // null until an attempt has failed
    private SocketChannel channel; // null until an address has accepted
    private SelectionKey key;
    private Sealed sealed; // null without TLS

    /** The selection keys of this connection carry the attachment. */
    Connection(String endpoint, Credentials credentials, Resolver resolver, Selector selector, Object attachment) {
        this.endpoint = endpoint;
        this.credentials = credentials;
        this.resolver = resolver;
        this.selector = selector;
        this.attachment = attachment;
        firstLookup = resolver.lookup(Url.hostOf(endpoint));
        if (!firstLookup.isDone()) firstLookup.thenRun(selector::wakeup);
    }

    boolean isConnected() {
        return channel != null;
    }

    /** Continues to connect, and returns when to call it again unless the selector wakes up earlier. */
    long dial() throws IOException {
        if (channel != null || !firstLookup.isDone()) return Machine.NEVER;
        if (firstLookup.isCompletedExceptionally())
            throw new Cause.Shortage("threads, so it cannot look up the host name");
        for (;;) {
            finishAttempts();
            if (channel != null) return Machine.NEVER;
            if (nextAttemptAt > Sockets.now()) return nextAttemptAt;
            nextAttemptAt = Sockets.now() + STAGGER;
            //  A later lookup may have found the new address of a host that has moved
            List<InetAddress> addresses = tried.isEmpty() ? firstLookup.join()
                : resolver.lookup(Url.hostOf(endpoint)).exceptionally(shortage -> List.of()).getNow(List.of());
            InetAddress address = addresses.stream().filter(one -> !tried.contains(one)).findFirst().orElse(null);
            if (address != null) attempt(address);
            else if (attempts.isEmpty())
                throw failure != null ? failure : new IOException("the host name has no address");
        }
    }

    private void attempt(InetAddress address) {
        tried.add(address);
        SocketChannel attempt = null;
        try {
            attempt = SocketChannel.open();
            attempts.add(attempt);
            attempt.configureBlocking(false);
            attempt.setOption(StandardSocketOptions.TCP_NODELAY, true);
            attempt.connect(new InetSocketAddress(address, Url.portOf(endpoint)));
            attempt.register(selector, SelectionKey.OP_CONNECT, attachment);
        } catch (IOException | RuntimeException fault) {
            abandon(attempt, fault);
        }
    }

    private void abandon(SocketChannel attempt, Exception fault) {
        failure = attempt == null ? new Cause.Shortage("descriptors: " + fault.getMessage())
            : new IOException(String.valueOf(fault.getMessage()));
        nextAttemptAt = Long.MIN_VALUE;
        attempts.remove(attempt);
        close(attempt);
    }

    private void finishAttempts() {
        for (SocketChannel attempt : List.copyOf(attempts)) {
            try {
                if (!attempt.finishConnect()) continue;
                sealed = credentials.current().seal(endpoint);
            } catch (IOException | RuntimeException fault) {
                abandon(attempt, fault);
                continue;
            }
            attempts.remove(attempt);
            attempts.forEach(Connection::close);
            attempts.clear();
            channel = attempt;
            key = attempt.keyFor(selector);
            flush();
            return;
        }
    }

    /** Queues data for {@link #flush}. */
    void add(byte[] data) {
        unsent.add(ByteBuffer.wrap(data));
    }

    /** Writes as much as the socket takes. Returns true if a selector that is waiting must be woken up. */
    boolean flush() {
        if (channel == null) return false;
        try {
            if (sealed != null && unsent.isEmpty()) sealed.flush(channel);
            while (!unsent.isEmpty()) {
                ByteBuffer data = unsent.peek();
                int end = data.limit();
                data.limit(Math.min(end, data.position() + PIECE));
                if (sealed == null) channel.write(data);
                else sealed.write(channel, data);
                boolean whole = !data.hasRemaining();
                data.limit(end);
                if (!whole) break;
                if (!data.hasRemaining()) unsent.remove();
            }
        } catch (IOException fault) {
            unsent.clear(); // The next read reports the error
        }
        boolean full = sealed == null ? !unsent.isEmpty() : sealed.isFull();
        int wanted = SelectionKey.OP_READ | (full ? SelectionKey.OP_WRITE : 0);
        if (!key.isValid() || key.interestOps() == wanted) return false;
        key.interestOps(wanted);
        return true;
    }

    /** Returns what has arrived, or null if nothing has. The buffer is only scratch space. */
    byte[] read(ByteBuffer buffer) throws IOException {
        buffer.clear();
        int size = sealed == null ? channel.read(buffer) : sealed.read(channel, buffer);
        if (size < 0) throw new IOException("connection closed by the server");
        if (sealed != null && !unsent.isEmpty()) flush(); // The TLS handshake may have just finished
        if (size == 0) return null;
        byte[] data = new byte[size];
        buffer.flip().get(data);
        return data;
    }

    /** Reports a failure before the login was complete, and returns its cause. */
    Cause failedToOpen(Exception fault) {
        if (channel != null) credentials.handshakeFailed();
        if (!(fault instanceof SSLException)) return Cause.of(fault);
        return new Cause("the TLS handshake failed: " + fault.getMessage()
            + "; check the certificates in tls.crt or the ca file, and the client certificate", Cause.Kind.OBSTACLE);
    }

    void close() {
        attempts.forEach(Connection::close);
        close(channel);
    }

    private static void close(SocketChannel socket) {
        try {
            if (socket != null) socket.close();
        } catch (IOException fault) {
            // The descriptor is released even then
        }
    }
}
