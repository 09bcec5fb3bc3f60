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
    private final Grid grid;
    private final LeaderRecord record; // null unless this is the lock of an election
    private final long lease;
    private final Thread thread = Callbacks.daemon(this::run, "zgrid lock renewal");
    private long due;
    private long expires;
    private boolean over; // The lock has been released or lost
    private boolean lost;
    private volatile boolean unwanted; // The program no longer needs the rest of the lease

    /** sent: a time before the lease began. */
    Renewal(Grid grid, GridLock lock, LeaderRecord record, long sent) {
        this.grid = grid;
        this.lock = lock;
        this.record = record;
        lease = lock.lease * 1_000_000;
        due = sent + lease / 3;
        expires = sent + lease / 10 * 9;
    }

    void start() {
        grid.holdings.renewals.add(this);
        thread.start();
    }

    private void run() {
        for (long left = timeLeft(); left > 0; left = timeLeft()) {
            long sent = System.nanoTime();
            if (sent - due < 0) {
                LockSupport.parkNanos(Math.min(left, due - sent));
                continue;
            }
            int status = renew(sent);
            if (status == Status.NOSUCHLOCK || status == Status.FENCED || status == Status.CLOSED) finish(true);
            else if (status == Status.OK) due = sent + lease / 3;
            else due = System.nanoTime() + Math.min(Call.RETRY_PAUSE * 1_000_000, lease / 10);
        }
        if (isLost()) {
            reported.complete(null);
            awaitLeaseEnd();
            lock.startUnlock(); // A late renewal may have extended the lease on the server
        }
        grid.holdings.renewals.remove(this);
    }

    /** After a loss, the program has the rest of the lease to stop its work. */
    private void awaitLeaseEnd() {
        long end = expires + lease / 10;
        while (!unwanted && end - System.nanoTime() > 0) LockSupport.parkNanos(end - System.nanoTime());
    }

    private int renew(long sent) {
        int status = ask(lock.leaseRequest());
        if (status != Status.OK) return status;
        synchronized (this) {
            if (timeLeft() > 0) expires = sent + lease / 10 * 9;
        }
        if (record == null) return status;
        status = ask(record.refresh(lock.grantedToken()));
        return status == Status.NOTFOUND ? ask(record.publish(lock.grantedToken())) : status;
    }

    private int ask(Request request) {
        synchronized (this) { // Nothing may be sent after the release
            if (timeLeft() <= 0) return Status.TIMEOUT;
            grid.sockets.run(request.asUpkeep());
        }
        for (long left = timeLeft(); left > 0 && !request.isTold(); left = timeLeft()) grid.sockets.park(request, left);
        if (request.isTold()) return request.status;
        grid.sockets.abandon(request);
        return Status.TIMEOUT;
    }

    /** Nanoseconds until the lock counts as lost, or 0 if the renewal is over. */
    private synchronized long timeLeft() {
        long left = expires - System.nanoTime();
        if (!over && left <= 0) over = lost = true;
        return over ? 0 : left;
    }

    /** Reads the clock itself, because a program that has been paused may run before this thread does. */
    synchronized boolean isLost() {
        return timeLeft() == 0 && lost;
    }

    /** Ends the renewal. Only the first call decides whether the lock counts as lost. */
    synchronized void finish(boolean asLost) {
        if (timeLeft() > 0) {
            over = true;
            lost = asLost;
        }
        unwanted = true;
        LockSupport.unpark(thread);
    }
}
