//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import zgrid.Request.Kind;

/**
 * One delivery of a {@link GridQueue}'s element: {@code try (job) { handle(job.value()); job.ack(); }} releases it if
 * handling fails. Threads may share the object.
 *
 * <p>ack, extend and release return false if the lease is gone: either it has expired and the job will be delivered
 * again, or the job was already acknowledged or released.
 *
 * @param <V> the value
 */
public final class Job<V> implements AutoCloseable {
    //  An ACK that fails makes its job run again, so it is retried through a slow failover
    private static final long ACK_TIMEOUT = 30_000;

    private final GridQueue<V> queue;
    private final String receipt;
    private final byte[] data;
    private final long attempts;
    private volatile boolean finished; // The program has asked to acknowledge or release it

    Job(GridQueue<V> queue, String receipt, byte[] data, long attempts) {
        this.queue = queue;
        this.receipt = Objects.requireNonNull(receipt, "the receipt must not be null");
        this.data = data;
        this.attempts = attempts;
    }

    /**
     * Decodes the value, which is null for a job from {@link GridQueue#job}. After a {@link ZgridException.CodecError},
     * the job can still be acknowledged.
     */
    public V value() {
        return Operations.decode(queue.operations.values(), data);
    }

    /** Identifies the lease at any member and in any client. */
    public String receipt() {
        return receipt;
    }

    /** How many times the job has been delivered, including this time, or 0 for a job from {@link GridQueue#job}. */
    public long attempts() {
        return attempts;
    }

    /** For {@link Grid#commit(Step...)}: acknowledges the job if the conditions hold. See {@link Transaction#ack}. */
    public Step thenAck() {
        return Step.ack(queue.name(), this);
    }

    void markFinished() {
        finished = true;
    }

    /** Returns a job that never reached the program, without using up one of its attempts. */
    void releaseUnseen() {
        queue.sockets().run(call(Request.UNSEEN).request);
    }

    private Call<Boolean> call(Map<String, Object> options) {
        Request request = queue.request(Kind.WRITE, "ACK", receipt, options).asUpkeep();
        if (request.timeout == 0 && !options.containsKey("release"))
            request.timeout = Math.max(queue.sockets().machine.timeout, ACK_TIMEOUT);
        return new Call<>(request, reply -> Call.check(reply, Status.NOTFOUND).status == Status.OK);
    }

    private Call<Boolean> finishing(boolean release) {
        finished = true;
        return call(release ? Map.of("release", true) : Map.of());
    }

    private Call<Boolean> delaying(Duration delay) {
        Long time = GridQueue.delayOf(delay);
        finished = true;
        return call(Pack.options("release", true, "delay", time, "must", Release.requiredIf(time != null)));
    }

    private Call<Boolean> extending(Duration lease) {
        return call(Map.of("px", Operations.milliseconds(lease, "lease")));
    }

    /** A worker that is interrupted for a shutdown must still be able to finish its last job. */
    private boolean uninterruptibly(Call<Boolean> call) {
        queue.sockets().run(call.request);
        queue.sockets().await(call.request, false);
        return call.get(queue.sockets());
    }

    /** Removes the job permanently, even on an interrupted thread. */
    public boolean ack() {
        return uninterruptibly(finishing(false));
    }

    /** Returns the job to the front of the queue, even on an interrupted thread. */
    public boolean release() {
        return uninterruptibly(finishing(true));
    }

    /** Like {@link #release()}, but the job joins the back of the queue after a delay, unless that is zero. */
    public boolean release(Duration delay) {
        return uninterruptibly(delaying(delay));
    }

    /** Makes the lease end this long from now. */
    public boolean extend(Duration lease) {
        return extending(lease).get(queue.sockets());
    }

    /** Like {@link #ack}, with a future. */
    public CompletableFuture<Boolean> ackAsync() {
        return finishing(false).start(queue.sockets());
    }

    /** Like {@link #release()}, with a future. */
    public CompletableFuture<Boolean> releaseAsync() {
        return finishing(true).start(queue.sockets());
    }

    /** Like {@link #release(Duration)}, with a future. */
    public CompletableFuture<Boolean> releaseAsync(Duration delay) {
        return delaying(delay).start(queue.sockets());
    }

    /** Like {@link #extend}, with a future. */
    public CompletableFuture<Boolean> extendAsync(Duration lease) {
        return extending(lease).start(queue.sockets());
    }

    /** Releases the job, unless it has been acknowledged or released. */
    @Override
    public void close() {
        if (!finished) release();
    }
}
