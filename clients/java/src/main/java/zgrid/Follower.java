//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.ByteBuffer;
import java.util.Objects;
import java.util.concurrent.Future;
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
    volatile ZgridException error;
    private final Operations<K, V> operations;
    private final Grid grid;
    private final WatchBuilder<K, V> source;
    private final Consumer<? super Change<K, V>> onChange;
    private final Consumer<? super ZgridException> onError;
    private Feed feed; // null until a watch is open
    private TableRows<K, V> snapshot; // null unless a snapshot is being loaded
    private volatile Request pending;
    private long reachedAt = -Machine.NEVER; // When the last request that every partition answered was sent
    private boolean probing;
    private Future<?> expiry;

    Follower(Operations<K, V> operations, WatchBuilder<K, V> source, Consumer<? super Change<K, V>> onChange,
             FollowOptions options) {
        this.operations = operations;
        this.source = source;
        this.onChange = Objects.requireNonNull(onChange, "the callback must not be null");
        grid = operations.grid();
        onError = options.onError;
        rows = new TableRows<>(options.maxEntries, options.maxBytes);
        states = new StateFeed<>(State.STALE, grid.workers);
    }

    void start() {
        if (grid.sockets.isClosed()) throw ZgridException.of(Status.CLOSED, "CHANGES", null);
        Callbacks.daemon(this::run, "zgrid follower").start();
    }

    private boolean isOver() {
        return states.current() == State.CLOSED || states.current() == State.FAILED;
    }

    private synchronized void setState(State state) {
        if (!isOver()) states.set(state);
    }

    private void run() {
        try {
            while (!isOver()) {
                try {
                    poll();
                } catch (ZgridException fault) {
                    recover(fault);
                }
            }
        } catch (RuntimeException | Error fault) {
            ZgridException wrapped = new ZgridException("cannot update the followed table: " + fault, -1);
            wrapped.initCause(fault);
            fail(wrapped);
        } finally {
            snapshot = null;
            if (feed != null && !grid.sockets.isClosed()) grid.sockets.run(feed.release(operations.name()));
        }
    }

    private void recover(ZgridException fault) {
        if (fault instanceof ZgridException.Closed) close();
        if (isOver()) return;
        if (fault instanceof ZgridException.SnapshotRequired && feed != null) {
            feed = null;
            setState(State.STALE);
        } else if (fault instanceof ZgridException.TableTooLarge && snapshot == null) {
            //  Additions can arrive before earlier removals in other partitions, so only a snapshot proves an excess.
            grid.sockets.run(feed.release(operations.name()));
            feed = null;
            setState(State.STALE);
        } else if (!fault.isTransient() && !(fault instanceof ZgridException.Full)) {
            fail(fault);
            return;
        }
        error = fault;
        LockSupport.parkNanos(Call.RETRY_PAUSE * 1_000_000);
    }

    private void fail(ZgridException fault) {
        error = fault;
        call(onError, fault);
        setState(State.FAILED);
    }

    private void poll() {
        long sent = Sockets.now();
        Request request = feed == null ? source.firstRequest()
            : feed.request(operations.name(), states.current() == State.SYNCED ? WAIT : 0);
        request.timeout = JobRenewer.timeout(grid.sockets);
        pending = request;
        if (isOver()) return;
        grid.sockets.run(request);
        grid.sockets.await(request, false);
        Object reply = Call.check(request).value;
        boolean opening = feed == null;
        if (opening) {
            feed = new Feed("", true);
            snapshot = rows.emptyCopy();
        }
        feed.accept(reply);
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
        if (isOver()) return;
        try {
            callback.accept(argument);
        } catch (Exception | Error fault) {
            Thread.currentThread().getUncaughtExceptionHandler().uncaughtException(Thread.currentThread(), fault);
        }
        Thread.interrupted(); // An interrupt that a callback leaves behind would cancel the pauses between retries
    }

    /** On a busy map, servers before release 0.6 never prove that all partitions answer, so SIZE has to. */
    private synchronized void caughtUp(boolean reachable, long sent) {
        long now = Sockets.now();
        if (reachable) reached(Math.min(sent, now - PROOF_AGE));
        else if (!probing && now - reachedAt >= PROBE_AFTER) {
            probing = true;
            Request probe = new Request(Kind.READ, -1, "SIZE", operations.name());
            probe.unordered = true;
            grid.holdings.jobs.send(grid.sockets, probe, () -> probed(probe, now));
        }
        if (now - reachedAt >= STALE_AFTER) return;
        error = null;
        setState(State.SYNCED);
    }

    private synchronized void probed(Request probe, long sent) {
        probing = false;
        if (probe.status == Status.OK) reached(sent);
    }

    /** The shared timer marks the table as stale, because this thread may be blocked in a callback. */
    private void reached(long sent) {
        if (isOver()) return;
        reachedAt = Math.max(reachedAt, sent);
        if (expiry != null) expiry.cancel(false);
        expiry = grid.holdings.jobs.schedule(this::checkExpiry, reachedAt + STALE_AFTER);
    }

    private synchronized void checkExpiry() {
        if (Sockets.now() - reachedAt >= STALE_AFTER) setState(State.STALE);
    }

    synchronized void close() {
        setState(State.CLOSED);
        if (expiry != null) expiry.cancel(false);
        Request request = pending;
        if (request != null && !grid.sockets.isClosed()) grid.sockets.abandon(request);
    }
}
