//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.Iterator;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;

/**
 * Delivers every committed change once, and in order for each key: {@code for (Change<K, V> change : watch)}. It
 * fetches changes only when the program asks for them, and it keeps retrying while the cluster is unreachable.
 *
 * <p>After {@link ZgridException.SnapshotRequired}, the program must open a new watch with a snapshot. After a
 * {@link ZgridException.CodecError}, which names the key, the watch continues with the next change.
 *
 * @param <K> the keys
 * @param <V> the values
 */
public final class Watch<K, V> implements Iterable<Change<K, V>>, AutoCloseable {
    private final Operations<K, V> operations;
    private final Sockets sockets;
    private final Feed feed;
    private final ReentrantLock turn = new ReentrantLock(); // Held by the thread that polls
    private volatile Request pending; // The CHANGES in flight. It outlives a poll that times out
    private volatile boolean closed;

    Watch(Operations<K, V> operations, Feed feed) {
        this.operations = operations;
        this.feed = feed;
        sockets = operations.grid().sockets;
    }

    /**
     * The position after the last change that was delivered. It is valid at any member, and in any client. It also
     * advances while the program waits and nothing changes, so save it after a poll that returns null too.
     */
    public String cursor() {
        return feed.cursor();
    }

    /** Whether some of the existing entries may not have been delivered yet. */
    public boolean inSnapshot() {
        return feed.inSnapshot();
    }

    /**
     * The next change, or null if none arrives in time or the watch is closed. It also returns null at once if the
     * snapshot ends without another entry, so a loop over {@link #inSnapshot} does not wait.
     */
    public Change<K, V> poll(Duration wait) throws InterruptedException {
        boolean wasInSnapshot = inSnapshot();
        return poll(TimeUnit.NANOSECONDS.convert(wait), () -> wasInSnapshot && !inSnapshot());
    }

    Change<K, V> poll(long nanoseconds, BooleanSupplier enough) throws InterruptedException {
        long begin = System.nanoTime();
        if (!turn.tryLock(nanoseconds, TimeUnit.NANOSECONDS)) return null;
        try {
            while (!closed) {
                if (sockets.isClosed()) throw ZgridException.of(Status.CLOSED, "CHANGES", null);
                Object[] fields = feed.take();
                if (fields != null) return decode(operations, fields);
                if (enough.getAsBoolean()) break;
                long left = Math.max(0, nanoseconds) - (System.nanoTime() - begin);
                if (pending == null) {
                    pending = feed.request(operations.name());
                    sockets.run(pending);
                } else if (pending.isTold()) takeReply(left);
                else if (left <= 0) break;
                else sockets.park(pending, left);
                if (Thread.interrupted()) throw new InterruptedException();
            }
            return null;
        } finally {
            turn.unlock();
        }
    }

    private void takeReply(long nanosecondsLeft) throws InterruptedException {
        Request reply = pending;
        pending = null;
        try {
            feed.accept(Call.check(reply).value);
        } catch (ZgridException fault) {
            if (!fault.isTransient()) throw fault;
            TimeUnit.NANOSECONDS.sleep(Math.min(nanosecondsLeft, Call.RETRY_PAUSE * 1_000_000));
        }
    }

    static <K, V> Change<K, V> decode(Operations<K, V> operations, Object[] fields) {
        Change.Kind kind = "put".equals(fields[0]) ? Change.Kind.PUT
            : Change.Kind.valueOf(((String) fields[0]).toUpperCase(Locale.ROOT));
        long ttl = fields[4] instanceof Long left ? left : -1;
        //  A read that follows must not return an older value
        operations.grid().near.forget(operations.name(), (byte[]) fields[1]);
        String type = kind != Change.Kind.COLLECTION ? null
            : fields[2] instanceof byte[] name ? Wire.latin(name, 0, name.length) : (String) fields[2];
        K key = null;
        try {
            key = Operations.decode(operations.keys(), fields[1]);
            return new Change<>(kind, key, type == null ? Operations.decode(operations.values(), fields[2]) : null,
                Pack.version(fields[3]), ttl < 0 ? GridMap.FOREVER : Duration.ofMillis(ttl), type);
        } catch (ZgridException.CodecError fault) {
            throw new ZgridException.CodecError(fault.getMessage() + " (key " + Call.quote(fields[1]) + ")",
                fault.getCause(), key == null ? fields[1] : key);
        }
    }

    boolean isCurrent() {
        return feed.isCurrent();
    }

    boolean isClosed() {
        return closed;
    }

    /** Waits for changes. It ends when the watch is closed or the thread is interrupted. */
    @Override
    public Iterator<Change<K, V>> iterator() {
        return new PollingIterator<>(this::poll, this::isClosed);
    }

    /** Ends the watch, also for threads that are waiting. Its cursor stays valid. */
    @Override
    public void close() {
        if (closed) return;
        closed = true;
        Request request = pending;
        if (request != null) sockets.abandon(request);
        if (!sockets.isClosed()) sockets.run(feed.release(operations.name()));
    }
}
