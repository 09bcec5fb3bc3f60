//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import zgrid.Request.Kind;

/**
 * An entry that lives as long as this program renews it; see {@link GridMap#keep}. It is restored if it lapses, and
 * deleted when it is closed. It has one request in flight at most, and no thread of its own.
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
        /** The server has rejected the entry permanently; {@link KeptEntry#error} says why. */
        FAILED,
        /** The entry or its client has been closed. */
        CLOSED
    }

    static final Duration DEFAULT_TTL = Duration.ofSeconds(10);
    private static final long TIMEOUT_MIN = 2500; // A renewal must outlast two searches for another member
    private static final long FULL_PAUSE = 1000; // The longest pause after NOMEM, in milliseconds

    private final Grid grid;
    private final String map;
    private final Codec<V> codec;
    private final byte[] key;
    private final long ttl;
    private final StateFeed<State> states;
    private final CountDownLatch finished = new CountDownLatch(1);
    private volatile ZgridException error;
    private byte[] value; // The value that is restored after a lapse
    private byte[] update; // A new value that the server has not accepted yet, or null
    private CompletableFuture<Void> updated;
    private boolean updateFailed; // The old value gets the next request, so that a failing update cannot let it lapse
    private Object token;
    private Long version; // From the last KEEP
    private boolean stored;
    private long expiresAt;
    private Request pending;
    private Future<?> nextRequest;
    private Future<?> expiry;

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
        states = new StateFeed<>(State.DOWN, grid.workers);
    }

    synchronized KeptEntry<V> start() {
        grid.holdings.kept.add(this);
        if (grid.sockets.isClosed()) {
            finish();
            throw closedError();
        }
        sendNext();
        return this;
    }

    /** The current state. */
    public State state() {
        return states.current();
    }

    /** The latest failure, or null. One that is retried is cleared by success; a rejected value by the next set. */
    public ZgridException error() {
        return error;
    }

    /**
     * Calls back with the current state, and then with every change, until the returned action is run. The calls are
     * made in order on one of the client's worker threads.
     */
    public Runnable onState(Consumer<State> callback) {
        return states.add(callback);
    }

    /** Waits until the entry is UP, and returns false if the time runs out. In a final state, it throws the reason. */
    public boolean awaitUp(Duration wait) throws InterruptedException {
        State state = states.awaitOtherThan(State.DOWN, wait);
        if (isFinal(state)) throw endReason();
        return state == State.UP;
    }

    /**
     * Changes the value in the background, even while the entry is DOWN. The future completes once this value or a
     * later one is stored. If the server rejects the value, the future fails and the old value is still kept.
     */
    public CompletableFuture<Void> set(V newValue) {
        byte[] data = Operations.encode(codec, newValue).clone();
        synchronized (this) {
            if (isFinal(state())) throw endReason();
            update = data;
            error = null;
            if (updated == null) updated = new CompletableFuture<>();
            CompletableFuture<Void> result = updated;
            sendNext();
            return result;
        }
    }

    private static boolean isFinal(State state) {
        return state != State.UP && state != State.DOWN;
    }

    private ZgridException endReason() {
        return state() == State.CLOSED ? closedError() : error;
    }

    private ZgridException closedError() {
        return new ZgridException.Closed("the kept entry " + Call.quote(key) + " or its client is closed");
    }

    private synchronized void sendNext() {
        if (pending != null || isFinal(state())) return;
        cancel(nextRequest);
        byte[] data = update != null && !updateFailed ? update : stored ? null : value;
        updateFailed = false;
        int slot = Wire.slotOf(key);
        Request request = data == null
            ? new Request(Kind.READ, slot, "RENEW", map, key, token, Pack.options("stored", version))
            : new Request(Kind.WRITE, slot, "KEEP", map, key, data,
                Pack.options("px", ttl, "owner", token, "stored", version));
        request.timeout = Math.max(grid.sockets.machine.timeout, TIMEOUT_MIN);
        long sent = Sockets.now();
        send(request, () -> onReply(request, data, sent));
    }

    private void send(Request request, Runnable then) {
        if (request.kind == Kind.WRITE) grid.near.forget(map, key);
        pending = request;
        grid.holdings.jobs.send(grid.sockets, request, then);
    }

    private synchronized void onReply(Request reply, byte[] data, long sent) {
        pending = null;
        if (reply.status == Status.OK && data != null) {
            token = reply.value;
            version = reply.version;
        }
        if (state() == State.CLOSED) unkeep();
        else if (reply.status == Status.CLOSED) beginClose();
        else if (reply.status == Status.OK) onSuccess(data, sent);
        else if (reply.status == Status.NOTFOUND && data == null) {
            stored = false;
            states.set(State.DOWN);
            sendNext();
        } else onFailure(Call.failure(reply), data);
    }

    private void onSuccess(byte[] data, long sent) {
        stored = true;
        if (data != null) value = data;
        if (data != null && data == update) settleUpdate(null);
        if (update == null && error != null && isRetried(error)) error = null;
        //  A reply that is older than the TTL does not prove that the entry still exists.
        expiresAt = sent + ttl;
        if (expiresAt > Sockets.now()) states.set(State.UP);
        cancel(expiry);
        expiry = grid.holdings.jobs.schedule(this::checkExpiry, expiresAt);
        sendAt(update == null ? sent + ttl / 3 : sent);
    }

    private static boolean isRetried(ZgridException fault) {
        return fault.isTransient() || fault instanceof ZgridException.Full;
    }

    private void onFailure(ZgridException fault, byte[] data) {
        error = fault;
        boolean wasUpdate = data != null && data != value;
        if (isRetried(fault)) {
            boolean full = fault instanceof ZgridException.Full;
            updateFailed = wasUpdate && (stored || full);
            sendAt(Sockets.now() + Math.min(full ? FULL_PAUSE : Call.RETRY_PAUSE, ttl / 10));
        } else if (wasUpdate && fault.status != Status.REPLACED) {
            if (data == update) settleUpdate(fault);
            sendNext();
        } else {
            end(fault.status == Status.REPLACED ? State.REPLACED : State.FAILED);
            finish();
        }
    }

    private void sendAt(long time) {
        nextRequest = grid.holdings.jobs.schedule(this::sendNext, time);
    }

    private synchronized void checkExpiry() {
        if (state() == State.UP && Sockets.now() >= expiresAt) states.set(State.DOWN);
    }

    /** Completes the future on a worker, because the program's callbacks must not delay other renewals. */
    private void settleUpdate(ZgridException fault) {
        CompletableFuture<Void> future = updated;
        update = null;
        updated = null;
        if (fault == null) grid.workers.execute(() -> future.complete(null));
        else grid.workers.execute(() -> future.completeExceptionally(fault));
    }

    private static void cancel(Future<?> timer) {
        if (timer != null) timer.cancel(false);
    }

    private void end(State state) {
        cancel(nextRequest);
        cancel(expiry);
        states.set(state);
        if (update != null) settleUpdate(endReason());
    }

    private void finish() {
        grid.holdings.kept.remove(this);
        finished.countDown();
    }

    private void unkeep() {
        if (token == null) finish();
        else send(new Request(Kind.WRITE, Wire.slotOf(key), "UNKEEP", map, key, token).asUpkeep(), this::finish);
    }

    synchronized void beginClose() {
        if (isFinal(state())) return;
        end(State.CLOSED);
        //  A KEEP that may be on its way is awaited, because its reply has the token for UNKEEP.
        if (pending == null) unkeep();
        else if (pending.kind == Kind.READ || grid.state() != ConnectionState.CONNECTED) grid.sockets.abandon(pending);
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
