//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.lang.ref.WeakReference;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import zgrid.Request.Kind;

/**
 * Keeps one job's lease alive, and decides whether it has been lost. Times are from {@link Sockets#now}.
 *
 * <p>The job's own acknowledgment also makes a renewal fail, and the two replies can arrive in either order. So the
 * decision waits while a request that may finish the job is in flight.
 */
final class JobLease {
    final CompletableFuture<Void> reported = new CompletableFuture<>();
    private final WeakReference<Job<?>> job; // Weak, so that a job that the program has dropped returns to its queue
    private final GridQueue<?> queue;
    private final Grid grid;
    private final String receipt;
    private Future<?> timer;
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
    }

    synchronized void start(Request take) {
        expires = Sockets.now() + queue.lease;
        grid.holdings.jobs.leases.add(this);
        //  After a retry, the lease may have begun with an earlier attempt.
        schedule(take.doubt ? Sockets.now() : take.sentAt + queue.lease / 3);
    }

    private void schedule(long at) {
        timer = grid.holdings.jobs.schedule(this::renew, at);
    }

    private void renew() {
        long asked = Sockets.now();
        Request request = queue.request(Kind.WRITE, "ACK", receipt, Map.of("px", queue.lease)).asUpkeep();
        synchronized (this) {
            if (job.get() == null) end(true);
            decide();
            if (over) return;
            request.notAfter = expires > asked ? expires : asked + queue.lease;
        }
        request.unordered = true; // A slow transaction on the same queue must not delay it
        request.observer = reply -> renewed(reply.status, reply.doubt ? asked : reply.sentAt);
        grid.sockets.run(request);
    }

    private synchronized void renewed(int status, long sent) {
        if (status == Status.OK) expires = sent + queue.lease;
        gone |= status == Status.NOTFOUND || status == Status.CLOSED;
        decide();
        if (!over && !gone) schedule(status == Status.OK ? sent + queue.lease / 3 : Sockets.now() + Call.RETRY_PAUSE);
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
        if (finishing > 0) return;
        if (gone) end(!inDoubt);
        else if (Sockets.now() >= expires) end(true);
    }

    /** Reads the clock itself, because a program that has been paused may run before the renewer does. */
    synchronized boolean isLost() {
        decide();
        return lost;
    }

    /** Stops renewing. Returns false if that had already happened. */
    synchronized boolean end(boolean asLost) {
        if (over) return false;
        over = true;
        lost = asLost;
        timer.cancel(false);
        grid.holdings.jobs.leases.remove(this);
        if (lost) grid.workers.start(() -> reported.complete(null)); // The program's callbacks may block
        return true;
    }

    /** Returns the job to its queue, because the client is closing. */
    void giveBack() {
        if (end(true)) grid.sockets.run(queue.job(receipt).failing("the worker's client was closed").request);
    }
}
