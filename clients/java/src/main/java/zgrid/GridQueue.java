//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import zgrid.Request.Kind;

/**
 * A reliable first-in, first-out queue, for any number of threads. A {@link Job} that is taken returns to the queue
 * unless it is acknowledged before its lease ends, so every job is delivered at least once. The queue is a list, and
 * Redis clients can push to it. Its calls throw {@link ZgridException}.
 *
 * @param <V> the values
 */
public final class GridQueue<V> implements Iterable<Job<V>> {
    static final String DEFAULT_MAP = "default"; // It holds Redis database 0
    static final long DEFAULT_LEASE = 30_000; // Milliseconds

    final Operations<?, V> operations;
    final Sockets sockets;
    private final byte[] key;
    private final long lease;

    GridQueue(Operations<?, V> operations, byte[] key, long lease) {
        if (operations.fence() != null)
            throw ZgridException.of(Status.MALFORMED, "queue",
                "this client does not fence queues; use the map without withFence");
        this.operations = operations;
        this.key = key;
        this.lease = lease;
        sockets = operations.grid().sockets;
    }

    /** The same queue, whose jobs are leased for this long instead of 30 seconds. */
    public GridQueue<V> withLease(Duration time) {
        return new GridQueue<>(operations, key, Operations.milliseconds(time, "lease"));
    }

    Request request(Kind kind, String op, Object value, Map<String, Object> options) {
        return operations.request(kind, Wire.slotOf(key), op, operations.name(), key, value, options);
    }

    Request takeRequest() {
        return request(Kind.WRITE, "TAKE", null, Map.of("px", lease));
    }

    private Call<Long> command(Kind kind, String op, Object[] words, Map<String, Object> options) {
        return new Call<>(request(kind, op, words, options), reply -> (Long) Call.check(reply).value);
    }

    private Call<Long> counting() {
        return command(Kind.READ, "QUERY", new Object[] {"LLEN"}, Map.of());
    }

    private Call<Long> pushing(Collection<? extends V> values) {
        List<Object> words = new ArrayList<>(List.of("RPUSH"));
        for (V value : values) words.add(Operations.encode(operations.values(), value));
        return words.size() == 1 ? counting() : command(Kind.WRITE, "UPDATE", words.toArray(), Map.of("queue", true));
    }

    /** Appends a value exactly once, and returns the new length. */
    public long push(V value) {
        return pushAll(Collections.singleton(value));
    }

    /**
     * Appends values, atomically and exactly once, and returns the new length. Together they must fit within the
     * setting limits.value_max.
     */
    public long pushAll(Collection<? extends V> values) {
        return pushing(values).get(sockets);
    }

    /** Like {@link #push}, with a future. */
    public CompletableFuture<Long> pushAsync(V value) {
        return pushAllAsync(Collections.singleton(value));
    }

    /** Like {@link #pushAll}, with a future. */
    public CompletableFuture<Long> pushAllAsync(Collection<? extends V> values) {
        return pushing(values).start(sockets);
    }

    /** The number of jobs that are waiting. Jobs that have been taken do not count. */
    public long size() {
        return counting().get(sockets);
    }

    /** Like {@link #size}, with a future. */
    public CompletableFuture<Long> sizeAsync() {
        return counting().start(sockets);
    }

    /** Waits for the next job as long as it takes, also while the cluster is unreachable. */
    public Job<V> take() throws InterruptedException {
        return poll(GridMap.FOREVER);
    }

    /**
     * The next job, or null if none arrives in time. It retries while the cluster is unreachable, and throws the last
     * failure if that is still so when the time is up, which can take two client timeouts longer.
     */
    public Job<V> poll(Duration wait) throws InterruptedException {
        if (Thread.interrupted()) throw new InterruptedException();
        return new Take<>(this, wait).await();
    }

    /** Like {@link #poll}, with a future. It occupies no thread, and cancelling the future ends the wait. */
    public CompletableFuture<Job<V>> pollAsync(Duration wait) {
        return new Take<>(this, wait).start();
    }

    /** The job with this receipt, without its value, so that another process can finish it. */
    public Job<V> job(String receipt) {
        return new Job<>(this, receipt, null);
    }

    /** Takes jobs until the thread is interrupted. Closing the client makes it throw {@link ZgridException.Closed}. */
    @Override
    public Iterator<Job<V>> iterator() {
        return new PollingIterator<>(wait -> take(), () -> false);
    }
}
