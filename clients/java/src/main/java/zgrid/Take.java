//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import zgrid.Request.Kind;

/** One wait for a job. It alternates between TAKE and WAIT, and each reply triggers the next request. */
final class Take<V> {
    private final GridQueue<V> queue;
    private final long end; // Of the wait for a job
    private final long deadline; // Of the whole call
    private final Thread caller = Thread.currentThread();
    private final CompletableFuture<Job<V>> result = new CompletableFuture<>();
    private final Set<Take<?>> outstanding;
    private volatile Request pending;

    Take(GridQueue<V> queue, Duration wait, Duration timeout) {
        deadline = Operations.deadlineAfter(timeout);
        this.queue = queue;
        outstanding = queue.operations.grid().holdings.takes;
        end = Sockets.now() + Math.clamp(TimeUnit.MILLISECONDS.convert(wait), 0, Machine.NEVER);
    }

    CompletableFuture<Job<V>> start() {
        take();
        result.whenComplete((job, fault) -> {
            Request request = pending;
            if (!request.isTold()) queue.sockets().abandon(request);
        });
        if (deadline != Machine.NEVER) failAtDeadline();
        return result;
    }

    private void failAtDeadline() {
        CompletableFuture<Void> timer = new CompletableFuture<>();
        timer.completeOnTimeout(null, deadline - Sockets.now(), TimeUnit.MILLISECONDS).thenRunAsync(
            () -> result.completeExceptionally(ZgridException.of(Status.TIMEOUT, "TAKE", null)),
            queue.operations.grid().workers);
        result.whenComplete((job, fault) -> timer.cancel(false));
    }

    Job<V> await() throws InterruptedException {
        try {
            return start().get();
        } catch (ExecutionException fault) {
            throw (RuntimeException) fault.getCause().fillInStackTrace();
        } catch (InterruptedException stop) {
            if (!result.cancel(false)) result.thenAccept(job -> { // The result has arrived in the meantime
                if (job != null) job.releaseUnseen();
            });
            throw stop;
        }
    }

    private void take() {
        Request request = queue.takeRequest();
        //  The request must outlast the call, because only then is a late job noticed and released.
        if (deadline != Machine.NEVER) request.timeout = deadline - Sockets.now() + queue.sockets().machine.timeout;
        send(request);
    }

    private void send(Request request) {
        if (result.isDone()) return;
        request.asker = caller;
        request.listener = reply -> {
            try {
                handle(reply);
            } catch (RuntimeException fault) {
                result.completeExceptionally(fault);
            } catch (Error fault) {
                result.completeExceptionally(Retries.reasonOf(fault));
            }
        };
        pending = request;
        if (!request.poll) outstanding.add(this);
        queue.sockets().run(request);
    }

    private void handle(Request reply) {
        long left = end - Sockets.now();
        if (reply.status != Status.OK) outstanding.remove(this);
        if (reply.status == Status.OK) {
            if (reply.poll) take();
            else deliver(reply);
        } else if (reply.status == Status.NOTFOUND) {
            if (left <= 0) result.complete(null);
            else send(queue.request(Kind.READ, "WAIT", null, Map.of("wait", Math.min(left, Request.WAIT_MAX))));
        } else {
            ZgridException fault = Call.failure(reply);
            if (!fault.isTransient() || left <= 0 && !reply.poll) throw fault;
            //  Repeating a TAKE whose reply was lost is safe, because its job returns when the lease ends
            CompletableFuture.delayedExecutor(Call.RETRY_PAUSE, TimeUnit.MILLISECONDS,
                queue.operations.grid().background.notifier).execute(this::take);
        }
    }

    private void deliver(Request reply) {
        Object[] parts = (Object[]) reply.value;
        long attempts = reply.meta != null && reply.meta.get("attempts") instanceof Long count ? count : 1;
        String reason = reply.meta != null && reply.meta.get("reason") instanceof String text ? text : null;
        Job<V> job = new Job<>(queue, (String) parts[0], (byte[]) parts[1], attempts, reason);
        boolean closed = queue.sockets().isClosed();
        try {
            if (queue.maxAttempts != null && !closed) job.decodeEarly();
        } catch (ZgridException.CodecError | Error fault) { // Not even a stack overflow may end the reader thread
            skip(job, fault);
            return;
        }
        if (!queue.renews || closed || Sockets.now() - reply.executedAfter() < queue.lease / 3) {
            handOver(job, reply);
            return;
        }
        //  After a failover or a pause, the reply proves little about the lease, and the job could seem lost at once.
        Request renewal = queue.renewRequest(job.receipt());
        renewal.asker = caller;
        renewal.listener = renewed -> handOver(job, renewed.status == Status.OK ? renewed : reply);
        queue.sockets().run(renewal);
    }

    private void handOver(Job<V> job, Request grant) {
        boolean closed = queue.sockets().isClosed();
        if (queue.renews) job.startRenewing(grant);
        if (closed || !result.complete(job)) job.releaseUnseen();
        outstanding.remove(this);
        if (closed) result.completeExceptionally(ZgridException.of(Status.CLOSED, "TAKE", null));
    }

    /** Fails a job that cannot be decoded. A good job may be behind it, so even a poll without a wait continues. */
    private void skip(Job<V> job, Throwable fault) {
        Call<Boolean> release = job.failing(fault.getClass().getSimpleName() + ": " + fault.getMessage());
        CompletableFuture<Boolean> released = release.start(queue.sockets());
        outstanding.remove(this);
        released.whenComplete((done, failure) -> {
            if (Sockets.now() < end + queue.sockets().machine.timeout) take();
            else result.complete(null);
        });
    }

    /** Whether the program has the job. Its callback may still be running, and may be closing the client. */
    boolean isDelivered() {
        return result.isDone() && !result.isCompletedExceptionally();
    }
}
