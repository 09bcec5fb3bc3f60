//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;

/**
 * Keeps a lock's lease alive, and reports its loss while a tenth of the lease is still left. Its thread never waits
 * beyond that moment, so the report does not depend on the connections. Times are from System.nanoTime.
 */
final class Renewal {
    final CompletableFuture<Void> reported = new CompletableFuture<>();
    final GridLock lock;
    final Retries retries;
    private final Grid grid;
    private final LeaderRecord record; // null unless this is the lock of an election
    private final long lease;
    private final Thread thread = Callbacks.daemon(this::run, "zgrid lock renewal");
    private long due;
    private long expires;
    private volatile boolean over; // The lock has been released or lost
    private boolean lost;
    private volatile boolean unwanted; // The program no longer needs the rest of the lease

    /** sent: a time before the lease began. */
    Renewal(Grid grid, GridLock lock, LeaderRecord record, long sent) {
        this.grid = grid;
        this.lock = lock;
        this.record = record;
        lease = lock.lease * 1_000_000;
        retries = grid.background.retries("the renewal of " + lock.describe(), null);
        due = sent + lease / 3;
        expires = sent + lease / 10 * 9;
    }

    /** Throws if the thread cannot start, because the lock could then neither be renewed nor report its loss. */
    void start() {
        grid.holdings.renewals.add(this);
        try {
            Threads.start(thread);
        } catch (ZgridException.Unavailable shortage) {
            grid.holdings.renewals.remove(this);
            throw shortage;
        }
    }

    private void run() {
        Throwable thrown = null;
        for (boolean more = true; more;) {
            try {
                if (thrown != null) failed(Retries.reasonOf(thrown));
                thrown = null;
                more = step();
            } catch (RuntimeException | Error fault) {
                if (thrown != null) LockSupport.parkNanos(Call.RETRY_PAUSE * 1_000_000); // The heap is still full
                thrown = fault;
                more = !over;
            }
        }
        if (isLost()) {
            reported.complete(null);
            awaitLeaseEnd();
            lock.startUnlock(); // A late renewal may have extended the lease on the server
        }
        grid.holdings.renewals.remove(this);
    }

    /** Waits or renews, and returns false once the renewal is over. */
    private boolean step() {
        Thread.interrupted();
        long left = timeLeft();
        if (left <= 0) return false;
        long sent = System.nanoTime();
        if (sent - due < 0) {
            grid.background.open();
            LockSupport.parkNanos(Math.min(left, due - System.nanoTime()));
            return true;
        }
        Request reply = renew(sent);
        synchronized (this) {
            if (reply == null || timeLeft() <= 0) return false;
            if (reply.status != Status.OK) throw Retries.reasonOf(reply);
            retries.succeeded();
        }
        due = sent + lease / 3;
        return true;
    }

    private synchronized void failed(ZgridException fault) {
        if (over) return;
        if (Retries.classify(fault) == Retries.Failure.FINAL) lose(fault);
        else due = System.nanoTime() + retries.failed(fault, lock.lease) * 1_000_000;
    }

    private void lose(ZgridException cause) {
        over = lost = true;
        ZgridException loss = new ZgridException.LockLost(lock.describe() + " was lost: " + cause.getMessage(), -1);
        loss.initCause(cause);
        if (cause instanceof ZgridException.Closed) retries.note(loss);
        else retries.failed(loss, 0);
    }

    /** After a loss, the program has the rest of the lease to stop its work. */
    private void awaitLeaseEnd() {
        long end = expires + lease / 10;
        while (!unwanted && end - System.nanoTime() > 0) {
            Thread.interrupted();
            LockSupport.parkNanos(end - System.nanoTime());
        }
    }

    /** Returns the last reply, or null if the renewal was over before that. */
    private Request renew(long sent) {
        Request reply = ask(lock.leaseRequest());
        if (reply == null || reply.status != Status.OK) return reply;
        synchronized (this) {
            if (timeLeft() > 0) expires = sent + lease / 10 * 9;
        }
        if (record == null) return reply;
        reply = ask(record.refresh(lock.grantedToken()));
        return reply != null && reply.status == Status.NOTFOUND ? ask(record.publish(lock.grantedToken())) : reply;
    }

    private Request ask(Request request) {
        Sockets sockets = grid.background.forRenewal();
        synchronized (this) { // Nothing may be sent after the release
            if (timeLeft() <= 0) return null;
            grid.background.send(sockets, request.asUpkeep());
        }
        for (long left = timeLeft(); left > 0 && !request.isTold(); left = timeLeft()) {
            Thread.interrupted();
            request.park(left);
        }
        if (timeLeft() > 0) return request;
        sockets.abandon(request);
        //  The release uses the program's connections, so it may have overtaken a new record of the leader.
        if ("PUT".equals(request.record[0]))
            grid.background.send(sockets, record.withdraw(lock.grantedToken()).asUpkeep());
        return null;
    }

    /** Nanoseconds until the lock counts as lost, or 0 if the renewal is over. */
    private synchronized long timeLeft() {
        long left = expires - System.nanoTime();
        if (!over && left <= 0) {
            over = lost = true; // This comes first, because a full heap must not hide the loss
            lose(retries.whyUnrenewed("LEASE", grid.background.connectionFailure()));
        }
        return over ? 0 : left;
    }

    /** Reads the clock itself, because a program that has been paused may run before this thread does. */
    synchronized boolean isLost() {
        return timeLeft() == 0 && lost;
    }

    /** Ends the renewal. Only the first call decides whether the lock counts as lost. */
    synchronized void finish(boolean asLost) {
        if (timeLeft() > 0 && asLost) lose(ZgridException.of(Status.CLOSED, "LEASE", null));
        over = true;
        unwanted = true;
        LockSupport.unpark(thread);
    }
}
