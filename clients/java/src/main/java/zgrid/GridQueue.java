//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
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
    private static final long DEFAULT_LEASE = 30_000; // Milliseconds

    final Operations<?, V> operations;
    final long lease;
    final Integer maxAttempts; // null if there is no limit
    final boolean renews;
    private final byte[] key;

    GridQueue(Operations<?, V> operations, byte[] key) {
        this(operations, key, DEFAULT_LEASE, null, false);
    }

    private GridQueue(Operations<?, V> operations, byte[] key, long lease, Integer maxAttempts, boolean renews) {
        if (operations.fence() != null)
            throw ZgridException.of(Status.MALFORMED, "queue",
                "a fenced map has no queues; use the map without withFence, in a transaction with a fence");
        this.operations = operations;
        this.key = key;
        this.lease = lease;
        this.maxAttempts = maxAttempts;
        this.renews = renews;
    }

    Sockets sockets() {
        return operations.grid().sockets;
    }

    /** The same queue, whose jobs are leased for this long instead of 30 seconds. */
    public GridQueue<V> withLease(Duration time) {
        return new GridQueue<>(operations, key, Operations.milliseconds(time, "lease"), maxAttempts, renews);
    }

    /**
     * The same queue, but a job taken through it moves to {@link #dead} after this many failed deliveries. A job that
     * cannot be decoded fails without reaching the program.
     */
    public GridQueue<V> withMaxAttempts(int limit) {
        if (limit < 1) throw new IllegalArgumentException("the attempt limit must be at least 1, not " + limit);
        return new GridQueue<>(operations, key, lease, limit, renews);
    }

    /**
     * The same queue, but each job's lease is renewed in the background until the job is acknowledged, released or
     * closed. Closing the client releases such jobs. Use try-with-resources, because a job that is simply dropped is
     * renewed until it is garbage collected. See {@link Job#lost}.
     */
    public GridQueue<V> withRenewal() {
        return new GridQueue<>(operations, key, lease, maxAttempts, true);
    }

    /** The dead-letter queue. It is an ordinary queue with the same codec and lease, and no attempt limit. */
    public GridQueue<V> dead() {
        String name = Wire.latin(key, 0, key.length);
        int brace = name.indexOf('{');
        boolean tagged = brace >= 0 && name.indexOf('}', brace) > brace + 1;
        if (!tagged && (name.isEmpty() || name.contains("}")))
            throw ZgridException.of(Status.MALFORMED, "queue",
                "there is no dead-letter queue for a name that is empty, or contains } but no hash tag");
        return new GridQueue<>(operations, Wire.latin(tagged ? name + ":dead" : "{" + name + "}.dead"), lease, null,
            renews);
    }

    /** Moves the jobs that are dead now to the back of this queue, resets their attempts, and returns their number. */
    public long requeueDead() {
        return requeueDead(Long.MAX_VALUE);
    }

    /** Like {@link #requeueDead()}, for at most this many of the oldest. Large numbers are moved in several steps. */
    public long requeueDead(long count) {
        if (count < 0) throw new IllegalArgumentException("the count must be 0 or more, not " + count);
        long total = 0;
        for (long wanted = count; total < wanted;) {
            Request request = request(Kind.WRITE, "REQUEUE", null,
                Map.of("count", Math.min(wanted - total, Integer.MAX_VALUE)));
            Object[] counts = (Object[]) Call.check(sockets().ask(request)).value;
            if ((Long) counts[0] == 0) break;
            total += (Long) counts[0];
            wanted = Math.min(wanted, total + (Long) counts[1]); // Jobs that fail again must not prolong the call
        }
        return total;
    }

    Near.Name name() {
        return new Near.Name(operations.name(), key);
    }

    /** The value of the option "delay", which is omitted for zero. */
    static Long delayOf(Duration delay) {
        if (delay.isNegative()) throw new IllegalArgumentException("the delay must be 0 or more, not " + delay);
        return delay.isZero() ? null : Operations.milliseconds(delay, "delay");
    }

    Request request(Kind kind, String op, Object value, Map<String, Object> options) {
        return operations.request(kind, Wire.slotOf(key), op, operations.name(), key, value, options);
    }

    Request renewRequest(String receipt) {
        Request request = request(Kind.WRITE, "ACK", receipt, Map.of("px", lease)).asUpkeep();
        request.unordered = true; // A slow transaction on the same queue must not delay it
        return request;
    }

    Request takeRequest() {
        return request(Kind.WRITE, "TAKE", null,
            Pack.options("px", lease, "attempts", maxAttempts));
    }

    private Call<Long> command(Kind kind, String op, Object[] words, Map<String, Object> options) {
        return new Call<>(request(kind, op, words, options), reply -> (Long) Call.check(reply).value);
    }

    private Call<Long> counting() {
        return command(Kind.READ, "QUERY", new Object[] {"LLEN"}, Map.of());
    }

    private Call<Long> pushing(Collection<? extends V> values, Duration delay) {
        Long time = delayOf(delay);
        List<Object> words = new ArrayList<>(List.of("RPUSH"));
        for (V value : values) words.add(Operations.encode(operations.values(), value));
        return words.size() == 1 ? counting() : command(Kind.WRITE, "UPDATE", words.toArray(),
            Pack.options("queue", true, "delay", time));
    }

    private Call<QueueStats> inspecting() {
        return new Call<>(request(Kind.READ, "JOBS", null, Map.of()), reply -> {
            Map<?, ?> counts = (Map<?, ?>) Call.check(reply).value;
            return new QueueStats((Long) counts.get("ready"), (Long) counts.get("leased"),
                (Long) counts.get("delayed"), (Long) counts.get("dead"));
        });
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
        return pushAll(values, Duration.ZERO);
    }

    /** Appends a value after a delay. Returns the number of delayed jobs, or the new length if the delay is zero. */
    public long push(V value, Duration delay) {
        return pushAll(Collections.singleton(value), delay);
    }

    /** Like {@link #push(Object, Duration)}, for several values at once. */
    public long pushAll(Collection<? extends V> values, Duration delay) {
        return pushing(values, delay).get(sockets());
    }

    /** Like {@link #push}, with a future. */
    public CompletableFuture<Long> pushAsync(V value) {
        return pushAllAsync(Collections.singleton(value));
    }

    /** Like {@link #pushAll}, with a future. */
    public CompletableFuture<Long> pushAllAsync(Collection<? extends V> values) {
        return pushAllAsync(values, Duration.ZERO);
    }

    /** Like {@link #push(Object, Duration)}, with a future. */
    public CompletableFuture<Long> pushAsync(V value, Duration delay) {
        return pushAllAsync(Collections.singleton(value), delay);
    }

    /** Like {@link #pushAll(Collection, Duration)}, with a future. */
    public CompletableFuture<Long> pushAllAsync(Collection<? extends V> values, Duration delay) {
        return pushing(values, delay).start(sockets());
    }

    /** For {@link Grid#commit(Step...)}: appends a value if the conditions hold. */
    public Step thenPush(V value) {
        return thenPush(value, Duration.ZERO);
    }

    /** Like {@link #thenPush(Object)}, with a delay. */
    public Step thenPush(V value, Duration delay) {
        return Step.push(name(), Operations.encode(operations.values(), value).clone(), delayOf(delay));
    }

    /** Counts the ready, leased, delayed and dead jobs. */
    public QueueStats stats() {
        return inspecting().get(sockets());
    }

    /** Like {@link #stats}, with a future. */
    public CompletableFuture<QueueStats> statsAsync() {
        return inspecting().start(sockets());
    }

    /** The number of jobs that are waiting. Jobs that have been taken do not count. */
    public long size() {
        return counting().get(sockets());
    }

    /** Like {@link #size}, with a future. */
    public CompletableFuture<Long> sizeAsync() {
        return counting().start(sockets());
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
        return poll(wait, GridMap.FOREVER);
    }

    /**
     * Like {@link #poll(Duration)}, but it throws {@link ZgridException.Timeout} after the timeout even if the server
     * is frozen. A job that arrives later is released in the background.
     */
    public Job<V> poll(Duration wait, Duration timeout) throws InterruptedException {
        if (Thread.interrupted()) throw new InterruptedException();
        return new Take<>(this, wait, timeout).await();
    }

    /** Like {@link #poll}, with a future. It occupies no thread, and cancelling the future ends the wait. */
    public CompletableFuture<Job<V>> pollAsync(Duration wait) {
        return pollAsync(wait, GridMap.FOREVER);
    }

    /** Like {@link #poll(Duration, Duration)}, with a future. */
    public CompletableFuture<Job<V>> pollAsync(Duration wait, Duration timeout) {
        return new Take<>(this, wait, timeout).start();
    }

    /** The job with this receipt, without its value, so that another process can finish it. */
    public Job<V> job(String receipt) {
        return new Job<>(this, receipt, null, 0, null);
    }

    /** Like a loop over the queue. With {@link #withRenewal}, an exception also releases its job, as the reason. */
    @Override
    public void forEach(Consumer<? super Job<V>> action) {
        Objects.requireNonNull(action, "the action must not be null");
        for (Job<V> job : this) {
            try {
                action.accept(job);
            } catch (RuntimeException | Error failure) {
                if (renews) job.releaseAfter(failure);
                throw failure;
            }
        }
    }

    /**
     * Takes jobs until the thread is interrupted. Closing the client also ends the loop if the queue renews its jobs,
     * and otherwise makes it throw {@link ZgridException.Closed}.
     */
    @Override
    public Iterator<Job<V>> iterator() {
        Set<Job<?>> unseen = operations.grid().holdings.unseen;
        Iterator<Job<V>> jobs = new PollingIterator<>(wait -> {
            Job<V> job = take();
            unseen.add(job);
            return job;
        }, () -> false);
        return new Iterator<>() {
            @Override
            public boolean hasNext() {
                try {
                    return jobs.hasNext();
                } catch (ZgridException.Closed closed) {
                    if (renews) return false;
                    throw closed;
                }
            }

            @Override
            public Job<V> next() {
                Job<V> job = jobs.next();
                if (unseen.remove(job) || renews) return job; // A renewing job reports its loss itself
                throw ZgridException.of(Status.CLOSED, "TAKE", null); // Closing the client has released the job
            }
        };
    }
}
