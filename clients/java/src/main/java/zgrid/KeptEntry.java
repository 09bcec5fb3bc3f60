//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import zgrid.Request.Kind;

/**
 * An entry that lives as long as this program renews it; see {@link GridMap#keep}. It is restored if it lapses, and
 * deleted when it is closed. It retries whatever an operator can undo, and has no thread of its own.
 *
 * @param <V> the value
 */
public final class KeptEntry<V> implements AutoCloseable {
    /** The state of a kept entry. All states except DOWN and UP are final. */
    public enum State {
        /** The entry has not been stored yet, has lapsed, or has not been renewed for a whole TTL. */
        DOWN,
        /** The entry is stored and is being renewed. */
        UP,
        /** A newer owner or another write has replaced the entry. */
        REPLACED,
        /** The request is malformed, so that no retry can help; {@link KeptEntry#error} says why. */
        FAILED,
        /** The entry or its client has been closed. */
        CLOSED
    }

    static final Duration DEFAULT_TTL = Duration.ofSeconds(10);
    private static final int SMALL = 16 << 10; // Larger values stay off the connections for renewals

    /** A request in flight. The data is null unless it is a KEEP, and the version is that of the last KEEP. */
    private record Attempt(Request request, Sockets sockets, long sent, byte[] data, Long version) {
        boolean isAnswered() {
            return request.isTold();
        }
    }

    private final Grid grid;
    private final String map;
    private final Codec<V> codec;
    private final byte[] key;
    private final long ttl;
    private final StateFeed<State> states;
    private final CountDownLatch finished = new CountDownLatch(1);
    private final Retries retries;
    private final Scheduler.Task task;
    private ZgridException rejectedValue; // Why the last set has failed, or null
    private byte[] value; // The value that is restored after a lapse
    private byte[] update; // A new value that the server has not accepted yet, or null
    private CompletableFuture<Void> updated;
    private boolean updateFailed; // The old value is restored first, so that a failing update cannot keep it away
    private Object token;
    private Long version; // From the last KEEP
    private boolean stored;
    private long expiresAt = -Machine.NEVER;
    private long overdueAt = Sockets.now() + Retries.START_WAIT; // When being down has to be explained
    private long keepAt = -Machine.NEVER;
    private long renewAt;
    private Attempt keeping;
    private Attempt renewing; // It runs beside a KEEP, whose value may take longer than the TTL to upload
    private Attempt deleting;
    private Sockets doubtful; // An unanswered KEEP may still be on its way there, and no later write may overtake it

    KeptEntry(Operations<?, V> operations, byte[] key, V value, Duration ttl) {
        if (ttl.compareTo(Duration.ofMillis(100)) < 0 || ttl.compareTo(Duration.ofHours(1)) > 0)
            throw new IllegalArgumentException("ttl must be between 100 ms and one hour, not " + ttl);
        if (operations.fence() != null)
            throw new IllegalArgumentException("a kept entry cannot be fenced; use the map without withFence");
        grid = operations.grid();
        map = operations.name();
        codec = operations.values();
        this.key = key;
        this.value = Operations.encode(codec, value).clone();
        this.ttl = ttl.toMillis();
        states = new StateFeed<>(State.DOWN, grid.background.notifier);
        retries = grid.background.retries("the kept entry " + Call.quote(key), null);
        task = grid.background.scheduler.new Task(this::step, fault -> retries.failed(Retries.reasonOf(fault), 0));
    }

    synchronized KeptEntry<V> start() {
        grid.holdings.kept.add(this);
        if (grid.sockets.isClosed()) {
            finish();
            throw closedError();
        }
        sendKeep();
        task.wakeAt(overdueAt);
        grid.background.open();
        return this;
    }

    /** The current state. It is computed from the clock, so it is also correct right after a pause of the program. */
    public synchronized State state() {
        if (!isFinal(states.current()) && Sockets.now() >= overdueAt) {
            retries.overdue(stored ? "RENEW" : "KEEP", "the cluster has not confirmed the entry in time",
                grid.background.connectionFailure());
            overdueAt = Machine.NEVER;
            states.set(State.DOWN);
            states.signal();
        }
        return states.current();
    }

    /** The latest failure, or null. One that is retried is cleared by success; a rejected value by the next set. */
    public synchronized ZgridException error() {
        state();
        return retries.error() != null ? retries.error() : rejectedValue;
    }

    /**
     * Calls back with the current state, and then with every change, until the returned action is run. The calls are
     * made in order on one of the client's threads.
     */
    public Runnable onState(Consumer<State> callback) {
        state();
        return states.add(callback);
    }

    /**
     * Waits until the entry is UP, and returns false if the time runs out. In a final state, it throws the reason. It
     * also throws a rejection, such as a missing permission, if the entry has never been up. The entry then keeps
     * retrying until it is closed.
     */
    public boolean awaitUp(Duration wait) throws InterruptedException {
        return states.await(() -> {
            State state = state();
            ZgridException fault = isFinal(state) ? endReason() : retries.firstRejection();
            if (fault != null) throw fault;
            return state == State.UP;
        }, wait);
    }

    /**
     * Changes the value in the background, even while the entry is DOWN. The future completes once this value or a
     * later one is stored. If the value is too large, the future fails and the old value is still kept. It also fails
     * whenever {@link #awaitUp} would throw.
     */
    public CompletableFuture<Void> set(V newValue) {
        byte[] data = Operations.encode(codec, newValue).clone();
        synchronized (this) {
            if (isFinal(state())) throw endReason();
            update = data;
            rejectedValue = null;
            if (updated == null) updated = new CompletableFuture<>();
            CompletableFuture<Void> result = updated;
            if (keeping == null && Sockets.now() >= keepAt) sendKeep();
            else task.wake();
            return result;
        }
    }

    private static boolean isFinal(State state) {
        return state != State.UP && state != State.DOWN;
    }

    private ZgridException endReason() {
        return state() == State.CLOSED ? closedError() : retries.error();
    }

    private ZgridException closedError() {
        return new ZgridException.Closed("the kept entry " + Call.quote(key) + " or its client is closed");
    }

    /** The client has reconnected, and a server without persistence has lost the entry. */
    synchronized void renewNow() {
        renewAt = keepAt = Sockets.now();
        task.wake();
    }

    private synchronized long step() {
        if (grid.sockets.isClosed()) beginClose();
        if (keeping != null && keeping.isAnswered()) onKept(keeping);
        if (renewing != null && renewing.isAnswered()) onRenewed(renewing);
        if (isFinal(state())) return windDown();
        long now = Sockets.now();
        long next = overdueAt;
        if (keeping == null && (!stored || update != null)) {
            if (now >= keepAt) sendKeep();
            else next = Math.min(next, keepAt);
        }
        if (renewing == null && stored) {
            if (now >= renewAt) renewing = send(grid.background.forRenewal(), null,
                new Request(Kind.READ, Wire.slotOf(key), "RENEW", map, key, token, Pack.options("stored", version)));
            else next = Math.min(next, renewAt);
        }
        return next;
    }

    /** Only restoring a small value counts as a renewal. Any other KEEP stays in order with the program's requests. */
    private void sendKeep() {
        byte[] data = update != null && (stored || !updateFailed) ? update : value;
        boolean isRenewal = token != null && !stored && data.length <= SMALL;
        Sockets sockets = isRenewal ? grid.background.forRenewal() : grid.sockets;
        keeping = send(sockets, data, new Request(Kind.WRITE, Wire.slotOf(key), "KEEP", map, key, data,
            Pack.options("px", ttl, "owner", token, "stored", version)));
    }

    private Attempt send(Sockets preferred, byte[] data, Request request) {
        boolean writes = request.kind == Kind.WRITE;
        if (writes) grid.near.forget(map, key);
        request.timeout = grid.background.timeout;
        request.unordered = !writes;
        Sockets sockets = writes && doubtful != null && doubtful.isConnected() ? doubtful : preferred;
        Attempt attempt = new Attempt(task.expect(request), sockets, Sockets.now(), data, version);
        grid.background.send(sockets, request);
        return attempt;
    }

    private void onKept(Attempt attempt) {
        keeping = null;
        Request reply = attempt.request;
        if (reply.status == Status.MAYBE) doubtful = attempt.sockets;
        if (reply.status == Status.OK) {
            token = reply.value;
            version = reply.version;
            doubtful = null;
        }
        if (isFinal(states.current())) return;
        if (reply.status != Status.OK) {
            onKeepFailed(Retries.reasonOf(reply), attempt.data);
            return;
        }
        stored = true;
        if (attempt.data != value) updateFailed = false;
        value = attempt.data;
        boolean isLatest = value == update;
        if (isLatest) update = null;
        confirm(reply.executedAfter());
        if (isLatest) settleUpdate(null);
    }

    private void onKeepFailed(ZgridException fault, byte[] data) {
        if (data != value && (fault.status == Status.TOOBIG || fault.status == Status.MALFORMED)) {
            updateFailed = false;
            if (data != update) return;
            update = null;
            rejectedValue = fault;
            settleUpdate(fault);
            return;
        }
        updateFailed = data != value && (stored || !fault.isTransient());
        keepAt = onFailure(fault, 0);
        if (retries.firstRejection() != null && data == update) settleUpdate(fault);
    }

    private void onRenewed(Attempt attempt) {
        renewing = null;
        int status = attempt.request.status;
        //  A KEEP that has succeeded meanwhile may have restored the entry, or changed its token.
        if (isFinal(states.current()) || !attempt.version.equals(version)) return;
        if (status == Status.OK) confirm(attempt.sent);
        else if (status == Status.NOTFOUND || status == Status.REPLACED && keeping != null) {
            stored = false;
            keepAt = expiresAt = Sockets.now();
            retries.note(ZgridException.of(status, Call.describe(attempt.request),
                "the server no longer has the entry, so it is being stored again"));
            states.set(State.DOWN);
        } else renewAt = onFailure(Retries.reasonOf(attempt.request), Sockets.now() < expiresAt ? ttl : 0);
    }

    private void confirm(long sent) {
        renewAt = sent + ttl / 3;
        expiresAt = Math.max(expiresAt, sent + ttl);
        //  A reply that is older than the TTL does not prove that the entry still exists.
        if (expiresAt <= Sockets.now()) return;
        overdueAt = expiresAt;
        if (update == null || !updateFailed || states.current() == State.DOWN) retries.succeeded();
        states.set(State.UP);
    }

    /** Returns when to try again. */
    private long onFailure(ZgridException fault, long runningLease) {
        if (fault instanceof ZgridException.Closed) {
            beginClose();
            return Machine.NEVER;
        }
        long pause = retries.failed(fault, runningLease);
        if (Retries.classify(fault) == Retries.Failure.FINAL)
            end(fault.status == Status.REPLACED ? State.REPLACED : State.FAILED);
        states.signal();
        return Sockets.now() + pause;
    }

    /** Completes the future on another thread, because the program's callbacks must not delay other renewals. */
    private void settleUpdate(ZgridException fault) {
        CompletableFuture<Void> future = updated;
        if (future == null) return;
        if (fault == null) grid.background.notifier.execute(() -> future.complete(null));
        else grid.background.notifier.execute(() -> future.completeExceptionally(fault));
        updated = null;
    }

    private void end(State state) {
        states.set(state);
        update = null;
        settleUpdate(endReason());
    }

    private long windDown() {
        if (keeping != null) return Machine.NEVER; // Its reply has the token for UNKEEP
        if (states.current() != State.CLOSED || token == null || deleting != null && deleting.isAnswered()) finish();
        else if (deleting == null) deleting = send(grid.background.forRenewal(), null,
            new Request(Kind.WRITE, Wire.slotOf(key), "UNKEEP", map, key, token).asUpkeep());
        return Machine.NEVER;
    }

    private void finish() {
        task.cancel();
        grid.holdings.kept.remove(this);
        finished.countDown();
    }

    synchronized void beginClose() {
        if (isFinal(states.current())) return;
        end(State.CLOSED);
        if (renewing != null) renewing.sockets.abandon(renewing.request);
        if (keeping != null && !grid.background.isConnected()) keeping.sockets.abandon(keeping.request);
        task.wake();
    }

    /**
     * Deletes the entry if this program still owns it, and waits for that for up to the client's timeout. An interrupt
     * ends the wait, but not the deletion. If the cluster is unreachable, the entry lapses after its TTL.
     */
    @Override
    public void close() {
        beginClose();
        try {
            finished.await(grid.sockets.machine.timeout, TimeUnit.MILLISECONDS);
        } catch (InterruptedException stop) {
            Thread.currentThread().interrupt();
        }
    }
}
