//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.Selector;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.LockSupport;

/**
 * The thread of a {@link Subscription}. It keeps a connection to any one member, which delivers the messages of the
 * whole cluster (doc/reference/protocol.md, section 15).
 *
 * <p>While nothing arrives, it subscribes to a token, which the server confirms. It measures silence by counting
 * fruitless waits instead of reading the clock, so that a pause of this program is never blamed on the server.
 */
final class Subscriber implements Runnable {
    private static final int WAIT = 250; // Milliseconds
    private static final int QUIET = 4; // Waits until it asks for a confirmation
    private static final int DEAD = 20; // Waits until it gives the member up, which is longer than a failover takes
    private static final long PUBLISHERS_MAX = 1024; // Members whose message numbers are remembered, for each topic
    private static final int STAGGER = 500; // Milliseconds until it connects to another member as well
    private static final int PAUSE = 1000; // Milliseconds without running that count as a pause of the program
    private static final int BACKLOG = 256 << 10; // With fewer bytes waiting, the server's queue cannot have been full

    /** The members that a subscriber can connect to. */
    interface Members {
        List<String> endpoints();

        /** Throws if the server that has just accepted a connection must not be used. */
        default void verify(String endpoint) throws IOException {
        }
    }

    /** A connection to one member. */
    private final class Peer {
        final String endpoint;
        final Connection connection;
        final Wire.Frames frames = new Wire.Frames("SUB", settings.credentials().current());
        final long deadline = Sockets.now() + Math.max(settings.timeout(), Machine.CONNECT_MIN);

        Peer(String endpoint) {
            this.endpoint = endpoint;
            connection = new Connection(endpoint, settings.credentials(), resolver, selector, this);
            connection.add(frames.begin());
        }

        /** Returns the number of bytes that had arrived. */
        int read() throws IOException {
            connection.dial();
            byte[] data = connection.isConnected() ? connection.read(buffer) : null;
            if (data == null) return 0;
            for (List<byte[]> parts : frames.feed(data)) take(parts.get(0), parts.get(parts.size() - 1));
            byte[] answer = frames.answer();
            if (answer.length > 0) connection.add(answer);
            return data.length;
        }
    }

    private final Subscription<?> subscription;
    private final Set<String> topics;
    private final Members members;
    private final Settings settings;
    private final Resolver resolver;
    private final Selector selector = Sockets.openSelector();
    private final ByteBuffer buffer = ByteBuffer.allocate(1 << 16);
    private final Map<String, Long> numbers = new HashMap<>(); // The last one, by publisher and topic
    private volatile String failure = "no server has confirmed the subscription";
    private String token;
    private boolean confirmed; // On the present connection
    private long backlog = -1; // Bytes read since a pause, until the next confirmation; otherwise -1

    Subscriber(Subscription<?> subscription, Set<String> topics, Members members, Settings settings,
               Resolver resolver) {
        this.subscription = subscription;
        this.topics = topics;
        this.members = members;
        this.settings = settings;
        this.resolver = resolver;
    }

    /** Why the subscription has not been confirmed yet. */
    String failure() {
        return failure;
    }

    void wake() {
        selector.wakeup();
    }

    @Override
    public void run() {
        try (selector) {
            while (!subscription.isClosed()) {
                connectAndServe();
                if (!subscription.isClosed()) LockSupport.parkNanos(50_000_000);
            }
        } catch (IOException fault) {
            // Only closing the selector can fail here
        } finally {
            subscription.close();
        }
    }

    private void connectAndServe() {
        List<Peer> peers = new ArrayList<>();
        try {
            Peer peer = connect(peers);
            for (Peer other : peers) if (other != peer) other.connection.close();
            if (peer != null) serve(peer);
        } catch (Wire.Denied denied) {
            subscription.fail(ZgridException.of(Status.DENIED, "SUBSCRIBE", denied.getMessage()));
        } catch (ZgridException.Closed closed) {
            subscription.close();
        } catch (IOException | RuntimeException fault) {
            failure = String.valueOf(fault.getMessage());
        } finally {
            for (Peer peer : peers) peer.connection.close();
        }
        //  Messages can arrive before all members have confirmed a connection, and then its end is a gap too
        if ((confirmed || !numbers.isEmpty()) && !subscription.isClosed()) subscription.lose(1);
        confirmed = false;
        numbers.clear();
    }

    /** Returns the first member that finishes the handshake, or null. A dead member delays the others only briefly. */
    private Peer connect(List<Peer> peers) throws IOException {
        List<String> shuffled = new ArrayList<>(members.endpoints());
        Collections.shuffle(shuffled);
        Deque<String> untried = new ArrayDeque<>(shuffled);
        // A single server may be behind NAT, where only the port that this client was given is reachable.
        if (shuffled.size() == 1 && settings.endpoints().size() == 1 && !shuffled.equals(settings.endpoints()))
            untried.addAll(settings.endpoints());
        long nextAt = Long.MIN_VALUE;
        while (!subscription.isClosed() && !(untried.isEmpty() && peers.isEmpty())) {
            if (!untried.isEmpty() && (peers.isEmpty() || nextAt <= Sockets.now())) {
                peers.add(new Peer(untried.remove()));
                nextAt = Sockets.now() + STAGGER;
            }
            for (Peer peer : List.copyOf(peers)) {
                try {
                    if (peer.read() == 0 && peer.deadline <= Sockets.now()) throw new IOException("not responding");
                    peer.connection.flush();
                    if (!peer.frames.open) continue;
                    members.verify(peer.endpoint);
                    return peer;
                } catch (IOException | Wire.Broken fault) {
                    failure = String.valueOf(peer.connection.failedToOpen(fault).text());
                    peer.connection.close();
                    peers.remove(peer);
                }
            }
            if (!peers.isEmpty()) selector.select(key -> { }, WAIT);
        }
        return null;
    }

    /** Returns when the subscription is closed, and throws when the connection ends. */
    private void serve(Peer peer) throws IOException {
        token = null;
        backlog = -1;
        for (String topic : topics) peer.connection.add(Wire.frame(new byte[] {1}, Wire.latin(topic)));
        ask(peer);
        long ranAt = Sockets.now();
        for (int waits = 0; !subscription.isClosed();) {
            peer.connection.flush();
            boolean ready = selector.select(key -> { }, WAIT) > 0;
            long now = Sockets.now();
            if (now - ranAt >= PAUSE && confirmed) {
                backlog = Math.max(backlog, 0);
                ask(peer);
            }
            ranAt = now;
            int size = peer.read();
            if (backlog >= 0) backlog += size;
            if (ready || size > 0) waits = 0;
            else if (++waits >= DEAD) throw new IOException("the server stopped responding");
            else if (waits % (confirmed ? QUIET : QUIET / 2) == 0) ask(peer);
        }
    }

    private void ask(Peer peer) {
        if (token != null) peer.connection.add(Wire.frame(new byte[] {0}, Wire.latin(token)));
        token = "s" + Long.toHexString(ThreadLocalRandom.current().nextLong()) + "\0";
        peer.connection.add(Wire.frame(new byte[] {1}, Wire.latin(token)));
    }

    void take(byte[] first, byte[] body) {
        String topic = Wire.latin(first, 0, first.length);
        if (topic.startsWith("s")) { // Any token counts, because a distant server answers after the next one was sent
            //  The server drops messages while its queue is full, and no later message may come to reveal that
            if (backlog >= BACKLOG) subscription.lose(1);
            backlog = -1;
            confirmed = true;
            subscription.confirm();
        }
        if (!topics.contains(topic) || !Wire.isBody(body, 0)) return;
        if (numbers.size() > PUBLISHERS_MAX * topics.size()) {
            //  Most of these members have left. Forgetting their numbers could hide a gap, so it counts as one
            numbers.clear();
            subscription.lose(1);
        }
        for (Pack.Reader reader = new Pack.Reader(body, 3, body.length); !reader.done();) {
            Object[] record = (Object[]) reader.next(); // Publisher, channel, number, message
            long number = (Long) record[2];
            Long before = numbers.put(record[0] + " " + topic, number);
            if (before != null && number != before + 1) {
                subscription.lose(Math.max(1, number - before - 1)); // A lower number: the publisher has restarted
                backlog = -1;
            }
            subscription.deliver(record);
        }
    }
}
