//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.lang.ref.WeakReference;
import java.util.concurrent.CompletableFuture;

/**
 * Keeps one job's lease alive, and decides whether it has been lost. Times are from {@link Sockets#now}.
 *
 * <p>The job's own acknowledgment also makes a renewal fail, and the two replies can arrive in either order. So the
 * decision waits while a request that may finish the job is in flight.
 */
final class JobLease {
    final CompletableFuture<Void> reported = new CompletableFuture<>();
    final Retries retries;
    private final WeakReference<Job<?>> job; // Weak, so that a job that the program has dropped returns to its queue
    private final GridQueue<?> queue;
    private final Grid grid;
    private final String receipt;
    private final Scheduler.Task task;
    private Request pending;
    private long renewAt;
    private long expires;
    private int finishing; // The requests in flight that may acknowledge or release the job
    private boolean inDoubt; // One of those has had no reply
    private boolean gone; // The server no longer has the lease
    private boolean over;
    private boolean lost;

    JobLease(Job<?> job, GridQueue<?> queue) {
        this.job = new WeakReference<>(job);
        this.queue = queue;
        grid = queue.operations.grid();
        receipt = job.receipt();
        retries = grid.background.retries("the renewal of a job of the queue " + Call.quote(queue.name().key()), null);
        task = grid.background.scheduler.new Task(this::step, fault -> retries.failed(Retries.reasonOf(fault), 0));
    }

    /** Takes the request that has granted the lease. */
    synchronized void start(Request grant) {
        extend(grant);
        grid.holdings.jobs.add(this);
        task.wakeAt(renewAt);
        grid.background.open();
    }

    private void extend(Request grant) {
        expires = grant.executedAfter() + queue.lease;
        renewAt = grant.executedAfter() + queue.lease / 3;
    }

    private synchronized long step() {
        if (job.get() == null) lose(new ZgridException("the program dropped the job without closing it", -1));
        if (!over && pending != null && pending.isTold()) onReply(pending);
        decide();
        if (over || gone) return Machine.NEVER;
        long now = Sockets.now();
        if (pending == null && now >= renewAt) {
            Request request = task.expect(queue.renewRequest(receipt));
            request.notAfter = expires > now ? expires : now + queue.lease;
            grid.background.send(grid.background.forRenewal(), request);
            pending = request;
        }
        long next = pending == null ? renewAt : Machine.NEVER;
        return finishing > 0 && expires <= now ? next : Math.min(next, expires);
    }

    private void onReply(Request reply) {
        pending = null;
        if (reply.status == Status.OK) {
            extend(reply);
            retries.succeeded();
        } else if (reply.status == Status.NOTFOUND || reply.status == Status.CLOSED) gone = true;
        else renewAt = Sockets.now() + retries.failed(Retries.reasonOf(reply), queue.lease);
    }

    /** Announces a request that may acknowledge or release the job. */
    synchronized void beginFinish() {
        finishing++;
    }

    /** Takes the status of that request, where NOTFOUND means that this lease was gone. */
    synchronized void endFinish(int status, boolean keepRenewing) {
        finishing--;
        gone |= status == Status.NOTFOUND;
        inDoubt |= status == Status.MAYBE;
        if (status == Status.OK) end(false);
        decide();
        if (!keepRenewing && !gone) end(false);
    }

    private void decide() {
        if (finishing > 0 || over) return;
        if (gone && inDoubt) end(false);
        else if (gone) lose(ZgridException.of(Status.NOTFOUND, "ACK", "the server no longer has the lease"));
        else if (Sockets.now() >= expires) lose(retries.whyUnrenewed("ACK", grid.background.connectionFailure()));
    }

    /** Returns false if the renewal was already over. */
    private synchronized boolean lose(ZgridException cause) {
        if (over) return false;
        ZgridException loss = new ZgridException.LeaseLost("the job's lease was lost: " + cause.getMessage(), -1);
        loss.initCause(cause);
        if (grid.sockets.isClosed()) retries.note(loss);
        else retries.failed(loss, 0);
        return end(true);
    }

    /** Reads the clock itself, because a program that has been paused may run before the renewer does. */
    synchronized boolean isLost() {
        decide();
        return lost;
    }

    /** Stops renewing. Returns false if that had already happened. */
    synchronized boolean end(boolean asLost) {
        if (over) return false;
        if (asLost) grid.background.notifier.execute(() -> reported.complete(null)); // Its callbacks may block
        over = true;
        lost = asLost;
        task.cancel();
        grid.holdings.jobs.remove(this);
        return true;
    }

    /** Returns the job to its queue, because the client is closing. */
    void giveBack() {
        if (lose(ZgridException.of(Status.CLOSED, "ACK", null)))
            grid.sockets.run(queue.job(receipt).failing("the worker's client was closed").request);
    }
}
