//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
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
    private static final int REASON_MAX = 1024; // Bytes

    private final GridQueue<V> queue;
    private final String receipt;
    private final byte[] data;
    private final long attempts;
    private final String reason;
    private final AtomicReference<V> decoded = new AtomicReference<>(); // Saves the first call of value a decoding
    private volatile JobLease renewal; // null unless the lease is renewed in the background
    private volatile boolean finished; // The program has asked to acknowledge or release it

    Job(GridQueue<V> queue, String receipt, byte[] data, long attempts, String reason) {
        this.queue = queue;
        this.receipt = Objects.requireNonNull(receipt, "the receipt must not be null");
        this.data = data;
        this.attempts = attempts;
        this.reason = reason;
    }

    void startRenewing(Request grant) {
        renewal = new JobLease(this, queue);
        renewal.start(grant);
    }

    /** Throws {@link ZgridException.CodecError} if the value cannot be decoded. */
    void decodeEarly() {
        decoded.set(value());
    }

    /**
     * Decodes the value, which is null for a job from {@link GridQueue#job}. After a {@link ZgridException.CodecError},
     * the job can still be acknowledged.
     */
    public V value() {
        V early = decoded.getAndSet(null);
        return early != null ? early : Operations.decode(queue.operations.values(), data);
    }

    /** Identifies the lease at any member and in any client. */
    public String receipt() {
        return receipt;
    }

    /** How many times the job has been delivered, including this time, or 0 for a job from {@link GridQueue#job}. */
    public long attempts() {
        return attempts;
    }

    /** Why a job from {@link GridQueue#dead} failed, or null for other jobs. */
    public String reason() {
        return reason;
    }

    /**
     * Completes if the lease is lost, so that another worker may get the job. Closing the client counts as a loss, but
     * acknowledging or releasing the job does not. Without {@link GridQueue#withRenewal}, it throws
     * IllegalStateException.
     */
    public CompletableFuture<Void> lost() {
        if (renewal == null)
            throw new IllegalStateException("only a job that is renewed can report its loss; use withRenewal");
        return renewal.reported.copy();
    }

    /** Whether this is a renewing job whose lease has been lost. */
    public boolean isLost() {
        return renewal != null && renewal.isLost();
    }

    /**
     * Why the last background renewal has failed, or null. Once the lease is lost, it is a
     * {@link ZgridException.LeaseLost} with that failure as its cause.
     */
    public ZgridException error() {
        if (renewal == null) return null;
        renewal.isLost();
        return renewal.retries.error();
    }

    /** For {@link Grid#commit(Step...)}: acknowledges the job if the conditions hold. See {@link Transaction#ack}. */
    public Step thenAck() {
        return Step.ack(queue.name(), this);
    }

    /** Announces a transaction that acknowledges this job. */
    void beginCommit() {
        if (renewal != null) renewal.beginFinish();
    }

    /** Takes that transaction's status. If it has several jobs, NOTFOUND does not say whose lease has ended. */
    void endCommit(int status, boolean onlyJob) {
        if (status == Status.OK) finished = true;
        if (renewal != null) renewal.endFinish(status == Status.NOTFOUND && !onlyJob ? Status.MISMATCH : status, true);
    }

    /** Returns a job that never reached the program, without using up one of its attempts. */
    void releaseUnseen() {
        if (renewal != null) renewal.end(true);
        queue.sockets().run(call(null, Request.UNSEEN).request);
    }

    /** Releases the job after the program has thrown, unless it is finished. */
    void releaseAfter(Throwable failure) {
        try {
            if (!finished) uninterruptibly(failing(failure.toString()));
        } catch (ZgridException fault) {
            failure.addSuppressed(fault);
        }
    }

    /** A release on the client's own initiative. */
    Call<Boolean> failing(String why) {
        return releasing(Duration.ZERO, why);
    }

    private Call<Boolean> call(String why, Map<String, Object> options) {
        Object value = why == null ? receipt : new Object[] {receipt, truncate(why)};
        Request request = queue.request(Kind.WRITE, "ACK", value, options).asUpkeep();
        if (request.timeout == 0 && !options.containsKey("release"))
            request.timeout = Math.max(queue.sockets().machine.timeout, ACK_TIMEOUT);
        return new Call<>(request, reply -> {
            if (reply.status == Status.CLOSED && isLost()) return false; // Closing the client has released the job
            return Call.check(reply, Status.NOTFOUND).status == Status.OK;
        });
    }

    private static String truncate(String text) {
        byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
        int size = Math.min(bytes.length, REASON_MAX);
        while (size < bytes.length && (bytes[size] & 0xc0) == 0x80) size--; // Keeps the last character whole
        return new String(bytes, 0, size, StandardCharsets.UTF_8);
    }

    private Call<Boolean> finishing(String why, Map<String, Object> options) {
        Call<Boolean> call = call(why, options);
        finished = true;
        if (renewal != null) renewal.beginFinish();
        call.request.observer = reply -> {
            boolean rejected = reply.status == Status.MALFORMED || reply.status == Status.BADOP;
            if (rejected) finished = false;
            if (renewal != null) renewal.endFinish(reply.status, rejected);
        };
        return call;
    }

    private Call<Boolean> releasing(Duration delay, String why) {
        Long time = GridQueue.delayOf(delay);
        return finishing(why, Pack.options("release", true, "delay", time));
    }

    private Call<Boolean> extending(Duration lease) {
        return call(null, Map.of("px", Operations.milliseconds(lease, "lease")));
    }

    /** A worker that is interrupted for a shutdown must still be able to finish its last job. */
    private boolean uninterruptibly(Call<Boolean> call) {
        queue.sockets().run(call.request);
        queue.sockets().await(call.request, false);
        return call.get(queue.sockets());
    }

    /** Removes the job permanently, even on an interrupted thread. */
    public boolean ack() {
        return uninterruptibly(finishing(null, Map.of()));
    }

    /** Returns the job to the front of the queue, even on an interrupted thread. */
    public boolean release() {
        return release(Duration.ZERO);
    }

    /** Like {@link #release()}, but the job joins the back of the queue after a delay, unless that is zero. */
    public boolean release(Duration delay) {
        return release(delay, null);
    }

    /**
     * Like {@link #release(Duration)}. If this was the job's last attempt, its dead letter keeps the first 1,024 bytes
     * of the reason, which may be null.
     */
    public boolean release(Duration delay, String why) {
        return uninterruptibly(releasing(delay, why));
    }

    /** Makes the lease end this long from now. The next background renewal, if any, restores the queue's lease. */
    public boolean extend(Duration lease) {
        return extending(lease).get(queue.operations.grid().background.forProgram());
    }

    /** Like {@link #ack}, with a future. */
    public CompletableFuture<Boolean> ackAsync() {
        return finishing(null, Map.of()).start(queue.sockets());
    }

    /** Like {@link #release()}, with a future. */
    public CompletableFuture<Boolean> releaseAsync() {
        return releaseAsync(Duration.ZERO);
    }

    /** Like {@link #release(Duration)}, with a future. */
    public CompletableFuture<Boolean> releaseAsync(Duration delay) {
        return releaseAsync(delay, null);
    }

    /** Like {@link #release(Duration, String)}, with a future. */
    public CompletableFuture<Boolean> releaseAsync(Duration delay, String why) {
        return releasing(delay, why).start(queue.sockets());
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
