//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.ByteBuffer;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import zgrid.FollowedTable.State;
import zgrid.Request.Kind;

/** Updates a followed table from a watch, on a thread of its own. Times are in milliseconds. */
final class Follower<K, V> {
    private static final long WAIT = 1500; // How long the server holds a poll when nothing changes
    private static final long PROBE_AFTER = 2500;
    private static final long PROOF_AGE = 1800; // A router notices a silent partition only after some time
    private static final long STALE_AFTER = 4800;

    final StateFeed<State> states;
    volatile TableRows<K, V> rows;
    final Retries retries;
    private final Operations<K, V> operations;
    private final Grid grid;
    private final WatchBuilder<K, V> source;
    private final Consumer<? super Change<K, V>> onChange;
    private final Consumer<? super ZgridException> onError;
    private final Queue<ZgridException> reasons = new ConcurrentLinkedQueue<>(); // For onError; Retries limits them
    private final Scheduler.Task task; // It reports staleness even while the thread is blocked in a callback
    private Feed feed; // null until a watch is open
    private TableRows<K, V> snapshot; // null unless a snapshot is being loaded
    private volatile Thread thread; // null until it has started
    private long reachedAt = -Machine.NEVER; // When the last request that every partition answered was sent
    private long overdueAt = Sockets.now() + Retries.START_WAIT; // When being stale has to be explained
    private long caughtUpAt; // When the last request that left no changes behind was sent
    private Request probe;

    Follower(Operations<K, V> operations, WatchBuilder<K, V> source, Consumer<? super Change<K, V>> onChange,
             FollowOptions options) {
        this.operations = operations;
        this.source = source;
        this.onChange = Objects.requireNonNull(onChange, "the callback must not be null");
        grid = operations.grid();
        onError = options.onError != null ? options.onError : fault -> Notifier.log(fault.getMessage());
        rows = new TableRows<>(options.maxEntries, options.maxBytes);
        states = new StateFeed<>(State.STALE, grid.background.notifier);
        retries = grid.background.retries("the followed table of the map " + Call.quote(operations.name()),
            options.onError == null ? null : this::report);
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
        takeProbe();
        if (!isOver() && Sockets.now() >= overdueAt) {
            retries.overdue("CHANGES", "the table has not caught up for 5 s; a partition is unreachable, or the "
                + "program or its callback is too slow", grid.sockets.connectionFailure());
            overdueAt = Machine.NEVER;
            states.set(State.STALE);
            states.signal();
        }
        return states.current();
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
        snapshot = null;
        Feed old = feed;
        feed = null;
        if (old != null && !grid.sockets.isClosed()) grid.sockets.run(old.release(operations.name()));
    }

    private void recover(Throwable thrown) {
        if (!(thrown instanceof ZgridException)) release(); // A change may have been taken but not applied
        ZgridException fault = Retries.reasonOf(thrown);
        if (fault instanceof ZgridException.Closed) close();
        if (isOver()) return;
        boolean expired = fault instanceof ZgridException.SnapshotRequired && feed != null;
        //  Additions can arrive before earlier removals in other partitions, so only a snapshot proves an excess.
        boolean reload = expired || fault instanceof ZgridException.TableTooLarge && snapshot == null;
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
        long sent = Sockets.now();
        Request request = feed == null ? source.firstRequest()
            : feed.request(operations.name(), state() == State.SYNCED ? WAIT : 0);
        request.timeout = grid.background.timeout;
        grid.sockets.run(request);
        for (deliverReasons(); !request.isTold() && !isOver(); deliverReasons()) request.park(WAIT * 2_000_000);
        if (!request.isTold()) {
            grid.sockets.abandon(request);
            return;
        }
        if (request.status != Status.OK) throw Retries.reasonOf(request);
        retries.progressed();
        boolean opening = feed == null;
        if (opening) {
            feed = new Feed("", true);
            snapshot = rows.emptyCopy();
        }
        feed.accept(request.value);
        for (Object[] fields = feed.take(); fields != null && !isOver(); fields = feed.take()) apply(fields);
        if (opening || isOver()) return;
        if (snapshot != null && !feed.inSnapshot()) swap();
        if (feed.isCurrent()) caughtUp(feed.isReachable(), sent);
    }

    private void apply(Object[] fields) {
        TableRows<K, V> target = snapshot == null ? rows : snapshot;
        ByteBuffer key = ByteBuffer.wrap((byte[]) fields[1]);
        Change<K, V> change = null;
        ZgridException problem = null;
        try {
            change = Watch.decode(operations, fields);
            if (change.kind() == Change.Kind.COLLECTION)
                problem = new ZgridException.CodecError("the key " + Call.quote(fields[1]) + " holds a "
                    + change.type() + ", which a followed table cannot contain", null, change.key());
        } catch (ZgridException.CodecError fault) {
            problem = fault;
        } catch (StackOverflowError | AssertionError | LinkageError fault) { // Loading the value again would not help
            problem = new ZgridException.CodecError("the codec cannot decode the entry " + Call.quote(fields[1]) + ": "
                + fault, fault, fields[1]);
        }
        if (problem == null && change.kind() == Change.Kind.PUT) {
            if (target.put(key, new TableRows.Row<>(change, (byte[]) fields[2])) && snapshot == null)
                call(onChange, change);
            return;
        }
        TableRows.Row<K, V> old = target.remove(key);
        if (old != null && snapshot == null)
            call(onChange, problem == null ? change : removal(old, Pack.version(fields[3])));
        if (problem != null) call(onError, problem);
    }

    private Change<K, V> removal(TableRows.Row<K, V> row, long version) {
        return new Change<>(Change.Kind.DELETE, row.change().key(), null, version, GridMap.FOREVER, null);
    }

    private void swap() {
        TableRows<K, V> old = rows;
        rows = snapshot;
        snapshot = null;
        old.byKey.forEach((key, row) -> {
            if (!rows.byKey.containsKey(key)) call(onChange, removal(row, 0));
        });
        rows.byKey.forEach((key, row) -> {
            if (!row.hasSameValue(old.byKey.get(key))) call(onChange, row.change());
        });
    }

    private <T> void call(Consumer<? super T> callback, T argument) {
        if (!isOver()) Threads.call(callback, argument);
    }

    /** On a busy map, servers before release 0.6 never prove that all partitions answer, so SIZE has to. */
    private synchronized void caughtUp(boolean reachable, long sent) {
        long now = Sockets.now();
        caughtUpAt = sent;
        takeProbe();
        if (reachable) reachedAt = Math.max(reachedAt, Math.min(sent, now - PROOF_AGE));
        else if (probe == null && now - reachedAt >= PROBE_AFTER) {
            Request size = new Request(Kind.READ, -1, "SIZE", operations.name());
            size.unordered = true;
            size.timeout = grid.background.timeout;
            grid.sockets.post(size);
            probe = size;
        }
        if (now >= staleAt() || isOver()) return;
        overdueAt = staleAt();
        task.wakeAt(overdueAt);
        retries.succeeded();
        states.set(State.SYNCED);
    }

    private void takeProbe() {
        if (probe == null || !probe.isTold()) return;
        if (probe.status == Status.OK) reachedAt = Math.max(reachedAt, probe.askedAt);
        probe = null;
        if (states.current() == State.SYNCED) overdueAt = staleAt();
    }

    private long staleAt() {
        return Math.min(caughtUpAt, reachedAt) + STALE_AFTER;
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
