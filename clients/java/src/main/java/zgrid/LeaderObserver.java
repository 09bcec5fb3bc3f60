//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.Iterator;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * Reports the current leader of an election, and then every change of leader, including {@link Leader#NONE}. It works
 * while a thread polls it, and retries whatever an operator can undo.
 */
public final class LeaderObserver implements Iterable<Leader>, AutoCloseable {
    private static final long STALE_AFTER = 12000; // Milliseconds for two long polls, and some slack

    private final Operations<String, String> operations;
    private final Sockets sockets;
    private final WatchBuilder<String, String> source;
    private final String name;
    private final Retries retries;
    private final CountDownLatch closed = new CountDownLatch(1);
    private volatile Feed feed; // null while a new snapshot is needed
    private volatile Request pending; // It outlives a poll that times out.
    private volatile long confirmedAt; // When the last successful request was sent
    private long sentAt = Sockets.now();
    private long retryAt = -Machine.NEVER;
    private long overdueAt = Machine.NEVER;
    private boolean current; // The feed has delivered its snapshot.
    private Leader last;

    LeaderObserver(GridMap<String, String> records, String name) {
        this.name = name;
        operations = records.operations;
        sockets = operations.grid().sockets;
        source = records.watch().key(name).snapshot();
        retries = operations.grid().background.retries("the observer of the election " + Call.quote(name), null);
        accept(Call.check(sockets.ask(source.firstRequest(Map.of()))));
    }

    /** Why the leader from the last poll may be out of date, or null. The next successful request clears it. */
    public ZgridException error() {
        ZgridException error = retries.error();
        return error != null || isClosed() || Sockets.now() - confirmedAt < STALE_AFTER ? error
            : ZgridException.of(Status.TIMEOUT, "CHANGES", "the cluster has not confirmed the leader in time");
    }

    /** The next state, or null if the leader stays the same for so long or the observer is closed. */
    public synchronized Leader poll(Duration wait) throws InterruptedException {
        long end = Sockets.now() + Math.clamp(TimeUnit.MILLISECONDS.convert(wait), 0, Machine.NEVER);
        while (!isClosed()) {
            if (Thread.interrupted()) throw new InterruptedException();
            if (sockets.isClosed()) throw ZgridException.of(Status.CLOSED, "CHANGES", null);
            Object[] fields = feed == null ? null : feed.take();
            if (fields != null || feed != null && !current && feed.isCurrent()) {
                current = true;
                Leader leader = Leader.parse(name, fields == null ? null : Watch.decode(operations, fields).value());
                if (leader.equals(last)) continue;
                last = leader;
                return leader;
            }
            if (!fetch(end)) break;
        }
        return null;
    }

    /** Takes one step toward the next reply. Returns false if the time has run out. */
    private boolean fetch(long end) throws InterruptedException {
        long now = Sockets.now();
        if (pending != null && pending.isTold()) takeReply();
        else if (pending == null && now >= retryAt) {
            boolean canWait = error() == null && now - confirmedAt < STALE_AFTER / 2;
            sentAt = now;
            pending = feed == null ? source.firstRequest(Map.of())
                : canWait ? feed.request(operations.name()) : feed.request(operations.name(), 0, Map.of());
            overdueAt = Math.min(overdueAt, now + pending.patience() + Retries.START_WAIT);
            sockets.run(pending);
        } else if (now >= overdueAt) {
            overdueAt = Machine.NEVER;
            retries.overdue("CHANGES", "the cluster does not reply", sockets.connectionFailure());
        } else if (now >= end) return false;
        else if (pending != null) sockets.park(pending, TimeUnit.MILLISECONDS.toNanos(Math.min(end, overdueAt) - now));
        else closed.await(Math.min(Math.min(end, retryAt) - now, Call.RETRY_PAUSE), TimeUnit.MILLISECONDS);
        return true;
    }

    private void takeReply() {
        Request reply = pending;
        pending = null;
        if (reply.status == Status.OK) {
            accept(reply);
            return;
        }
        ZgridException fault = Retries.reasonOf(reply);
        if (Retries.classify(fault) == Retries.Failure.FINAL) throw fault;
        if (fault instanceof ZgridException.SnapshotRequired && feed != null) {
            feed = null; // Only the current leader matters, not the history.
            retries.note(fault);
        } else retryAt = Sockets.now() + retries.failed(fault, 0);
    }

    private void accept(Request reply) {
        Feed target = feed == null ? new Feed("", false) : feed;
        current &= target == feed;
        target.accept(reply.value);
        feed = target;
        confirmedAt = sentAt;
        overdueAt = Machine.NEVER;
        retries.succeeded();
    }

    private boolean isClosed() {
        return closed.getCount() == 0;
    }

    /** Waits for changes of leader. It ends when the observer is closed or the thread is interrupted. */
    @Override
    public Iterator<Leader> iterator() {
        return new PollingIterator<>(this::poll, this::isClosed);
    }

    @Override
    public void close() {
        if (isClosed()) return;
        closed.countDown();
        Request request = pending;
        Feed open = feed;
        if (request != null) sockets.abandon(request);
        if (open != null && !sockets.isClosed()) sockets.run(open.release(operations.name()));
    }
}
