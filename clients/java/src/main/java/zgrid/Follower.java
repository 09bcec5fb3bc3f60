//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import zgrid.FollowedTable.State;

/** Updates a followed table from a watch, on a thread of its own. Times are in milliseconds. */
final class Follower<K, V> {
    private static final long WAIT = 1500; // How long the server holds a poll when nothing changes
    private static final long POLL_LIMIT = WAIT + 750; // The wait starts again whenever the client changes members
    private static final long PROOF_AGE = 1800; // A router notices a silent partition only after some time
    private static final long STALE_AFTER = 4800;
    private static final int UNDECODABLE_MAX = 1000; // Beyond this, such errors do not wait for the end of their commit

    /** Requests that share an ID catch up to the moment of the first one, so a constant backlog cannot delay sync. */
    private record SyncRound(long id, long covers, long sent) {
    }

    final StateFeed<State> states;
    volatile TableCopy<K, V> contents;
    final Retries retries;
    private final Operations<K, V> operations;
    private final Grid grid;
    private final WatchBuilder<K, V> source;
    private final Map<String, Object> flags;
    private final FollowOptions limits;
    private final Consumer<? super TableChange<K, V>> onChange; // It may be null, like onCommit
    private final Consumer<? super List<TableChange<K, V>>> onCommit;
    private final Consumer<? super ZgridException> onError;
    private final Queue<ZgridException> reasons = new ConcurrentLinkedQueue<>(); // For onError; Retries limits them
    private final Scheduler.Task task; // It reports staleness even while the thread is blocked in a callback
    private final List<ZgridException> undecodable = new ArrayList<>(); // For onError, once their commit is visible
    private final AtomicLong syncsRequested = new AtomicLong();
    private volatile long syncsDone;
    private SyncRound round; // null unless a call of sync is being served
    private Feed feed; // null until a watch is open
    private TableCommit<K, V> commit; // null unless a commit has begun and not ended
    private volatile Thread thread; // null until it has started
    private long reachedAt = -Machine.NEVER; // When the last request that every partition answered was sent
    private long overdueAt = Sockets.now() + Retries.START_WAIT; // When being stale has to be explained
    private boolean pollWasLate; // The next one must not wait

    Follower(FollowBuilder<K, V> chosen) {
        operations = chosen.operations;
        source = new WatchBuilder<>(operations).snapshot();
        if (chosen.prefix != null) source.prefix(chosen.prefix);
        flags = Pack.options("commits", true, "rows", chosen.rows ? true : null);
        limits = chosen.options.copy();
        onChange = chosen.onChange;
        onCommit = chosen.onCommit;
        grid = operations.grid();
        onError = limits.onError != null ? limits.onError : fault -> Notifier.log(fault.getMessage());
        contents = new TableCopy<>(operations.keys());
        states = new StateFeed<>(State.STALE, grid.background.notifier);
        retries = grid.background.retries("the followed table of the map " + Call.quote(operations.name()),
            limits.onError == null ? null : this::report);
        task = grid.background.scheduler.new Task(this::step, fault -> retries.failed(Retries.reasonOf(fault), 0));
    }

    void start() {
        grid.holdings.tables.add(this);
        if (grid.sockets.isClosed()) {
            close();
            throw ZgridException.of(Status.CLOSED, "CHANGES", null);
        }
        task.wakeAt(step());
    }

    private synchronized long step() {
        if (thread == null && !isOver()) {
            try {
                Thread started = Callbacks.daemon(this::run, "zgrid follower");
                Threads.start(started);
                thread = started;
            } catch (ZgridException.Unavailable shortage) {
                return Sockets.now() + retries.failed(shortage, 0);
            }
        }
        state();
        return overdueAt;
    }

    /** Reads the clock itself, because a program that has been paused may run before the timer does. */
    synchronized State state() {
        if (!isOver() && Sockets.now() >= overdueAt) {
            retries.overdue("CHANGES", "the table has not caught up for 5 s; a partition is unreachable, or the "
                + "program or its callback is too slow", grid.sockets.connectionFailure());
            overdueAt = Machine.NEVER;
            states.set(State.STALE);
            states.signal();
        }
        return states.current();
    }

    /** Asks for proof that the table has everything that was written until now. Pass the result to hasSynced. */
    long requestSync() {
        if (Thread.currentThread() == thread)
            throw new IllegalStateException("sync cannot be called from the table's own callback, because the table "
                + "is not updated until that returns");
        long ticket = syncsRequested.incrementAndGet();
        LockSupport.unpark(thread);
        return ticket;
    }

    boolean hasSynced(long ticket) {
        return syncsDone >= ticket;
    }

    private boolean isOver() {
        return states.current() == State.CLOSED || states.current() == State.FAILED;
    }

    /** Passes a reason to the table's thread, so that onError never runs at the same time as onChange. */
    private void report(ZgridException fault) {
        if (thread == null) grid.background.notifier.execute(() -> call(onError, fault));
        else {
            reasons.add(fault);
            LockSupport.unpark(thread);
        }
    }

    private void deliverReasons() {
        for (ZgridException fault = reasons.poll(); fault != null; fault = reasons.poll()) call(onError, fault);
        Thread.interrupted(); // An interrupt that was meant for a callback would cancel every wait
    }

    private void run() {
        Throwable thrown = null;
        while (!isOver()) {
            try {
                if (thrown != null) recover(thrown);
                thrown = null;
                poll();
            } catch (RuntimeException | Error fault) {
                if (thrown == null) thrown = fault;
                else LockSupport.parkNanos(Retries.OBSTACLE_PAUSE * 1_000_000); // The heap is still full
            }
        }
        release();
    }

    /** Drops the watch, so that the next poll loads a new snapshot. */
    private void release() {
        commit = null;
        undecodable.clear();
        Feed old = feed;
        feed = null;
        if (old != null && !grid.sockets.isClosed()) grid.sockets.run(old.release(operations.name()));
    }

    private void recover(Throwable thrown) {
        round = null;
        if (!(thrown instanceof ZgridException)) release(); // A change may have been taken but not applied
        ZgridException fault = Retries.reasonOf(thrown);
        if (fault instanceof ZgridException.Closed) close();
        if (isOver()) return;
        boolean expired = fault instanceof ZgridException.SnapshotRequired && feed != null;
        //  Additions can arrive before earlier removals in other partitions, so only a snapshot proves an excess.
        boolean reload = expired || fault instanceof ZgridException.TableTooLarge && !commit.isSnapshot();
        if (expired) feed = null;
        if (reload) release();
        long retryAt = Sockets.now() + record(fault, reload);
        deliverReasons();
        if (!reload && Retries.classify(fault) == Retries.Failure.FINAL) end(State.FAILED);
        while (!isOver() && Sockets.now() < retryAt) {
            LockSupport.parkNanos((retryAt - Sockets.now()) * 1_000_000);
            deliverReasons();
        }
    }

    /** Sets the error and the state, and returns the pause before the next attempt. */
    private synchronized long record(ZgridException fault, boolean reload) {
        long pause = Call.RETRY_PAUSE;
        if (reload) retries.note(fault);
        else pause = retries.failed(fault, 0);
        Retries.Failure kind = Retries.classify(fault);
        if (!reload && kind == Retries.Failure.FINAL) overdueAt = Machine.NEVER; // Nothing may replace this error
        if (!isOver() && kind != Retries.Failure.OUTAGE) states.set(State.STALE);
        states.signal();
        return pause;
    }

    private void poll() {
        if (isOver()) return;
        long syncs = syncsRequested.get();
        if (round == null && syncs != syncsDone && feed != null && (commit == null || !commit.isSnapshot()))
            round = new SyncRound(ThreadLocalRandom.current().nextLong(1, 1L << 53), syncs, Sockets.now());
        long sent = round == null ? Sockets.now() : round.sent;
        Map<String, Object> options = new LinkedHashMap<>(flags);
        if (round != null) options.put("sync", round.id);
        boolean waits = feed != null && syncs == syncsDone && state() == State.SYNCED && !pollWasLate;
        pollWasLate = false;
        Request request = feed == null ? source.firstRequest(flags)
            : feed.request(operations.name(), waits ? WAIT : 0, options);
        request.timeout = grid.background.timeout;
        grid.sockets.run(request);
        long limit = sent + POLL_LIMIT;
        for (deliverReasons(); !request.isTold(); deliverReasons()) {
            //  During a transfer, a new request would fetch the same changes again.
            if (waits && Sockets.now() >= limit) limit = Math.max(limit, grid.sockets.transferUntil(request));
            pollWasLate = waits && Sockets.now() >= limit;
            //  A request that was sent before a call of sync proves nothing to it, so there is no use in waiting.
            if (isOver() || pollWasLate || waits && syncsRequested.get() != syncs) {
                grid.sockets.abandon(request);
                return;
            }
            request.park((waits ? limit - Sockets.now() : WAIT * 2) * 1_000_000);
        }
        if (request.status != Status.OK) throw Retries.reasonOf(request);
        boolean opening = feed == null;
        if (opening) {
            feed = new Feed("", true);
            commit = newCommit(true);
        }
        feed.accept(request.value);
        retries.progressed();
        if (opening) return;
        applyReply();
        if (isOver() || commit != null || !feed.isCurrent() || !feed.isReachable()) return;
        confirm(sent);
        if (round == null) return;
        syncsDone = round.covers;
        round = null;
        states.signal();
    }

    private TableCommit<K, V> newCommit(boolean snapshot) {
        return new TableCommit<>(operations, limits, contents, snapshot, fault -> {
            undecodable.add(fault);
            if (snapshot || undecodable.size() >= UNDECODABLE_MAX) reportUndecodable();
        });
    }

    private void applyReply() {
        int applied = 0;
        for (int end : feed.commitEnds()) {
            for (; applied < end; applied++) apply(feed.take());
            if (isOver()) return;
            if (commit != null) publish();
        }
        for (Object[] fields = feed.take(); fields != null; fields = feed.take()) apply(fields);
    }

    private void apply(Object[] fields) {
        if (commit == null) commit = newCommit(false);
        commit.apply(fields);
    }

    private void publish() {
        //  The differences come first, so that a full heap cannot make the callbacks miss a visible commit.
        List<TableChange<K, V>> changes = onChange == null && onCommit == null ? List.of() : commit.differences();
        contents = commit.result();
        commit = null;
        if (onChange != null) for (TableChange<K, V> change : changes) call(onChange, change);
        if (onCommit != null && !changes.isEmpty()) call(onCommit, changes);
        reportUndecodable();
    }

    private void reportUndecodable() {
        for (ZgridException fault : undecodable) call(onError, fault);
        undecodable.clear();
    }

    private <T> void call(Consumer<? super T> callback, T argument) {
        if (!isOver()) Threads.call(callback, argument);
    }

    /** Records that all partitions have answered the request that was sent at this time. */
    private synchronized void confirm(long sent) {
        long now = Sockets.now();
        reachedAt = Math.max(reachedAt, Math.min(sent, now - PROOF_AGE));
        if (now >= staleAt() || isOver()) return;
        overdueAt = staleAt();
        task.wakeAt(overdueAt);
        retries.succeeded();
        states.set(State.SYNCED);
    }

    private long staleAt() {
        return reachedAt + STALE_AFTER;
    }

    private synchronized void end(State state) {
        task.cancel();
        grid.holdings.tables.remove(this);
        if (!isOver()) states.set(state);
        LockSupport.unpark(thread);
    }

    void close() {
        end(State.CLOSED);
    }
}
