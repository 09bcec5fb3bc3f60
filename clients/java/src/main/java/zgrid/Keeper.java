//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.security.SecureRandom;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import zgrid.KeptEntry.State;
import zgrid.Request.Kind;

/**
 * The state machine of a kept entry or an owned table. It renews, notices lapses and deletes, and a subclass decides
 * what to write. At most one write and one renewal are in flight. Its monitor guards the subclass's state too, and the
 * client's only timer needs that monitor, so nobody may hold it for long. Times are in milliseconds.
 */
abstract class Keeper {
    private static final int SMALL = 16 << 10; // Larger writes stay off the connections for renewals.

    /** A request in flight, with the version of the last write before it. */
    private record Attempt(Request request, Sockets sockets, long sent, Long version) {
        boolean isAnswered() {
            return request.isTold();
        }
    }

    /** Loaded on first use, because the generator is slow to start. */
    private static final class Instances {
        static final SecureRandom RANDOM = new SecureRandom();
    }

    final StateFeed<State> states;
    final Retries retries;
    ZgridException rejected; // Why the server has refused the program's last value or row permanently, or null
    boolean stored; // As far as this client knows, the entry exists.
    boolean writeFailed; // The program's change keeps failing, so a renewal must not clear the error.
    private final Grid grid;
    private final String map;
    private final byte[] key;
    private final String name; // For messages
    private final String writeOp;
    private final long ttl;
    private final boolean ifFree;
    //  The server recognizes a repeated first write by this number, so a lost reply does not cost the name.
    private final long instance = Instances.RANDOM.nextLong(1, 1L << 53);
    private final CountDownLatch finished = new CountDownLatch(1);
    private final Scheduler.Task task;
    private boolean announcesTaken = true;
    private Long token;
    private Long version; // From the last write
    private long expiresAt = -Machine.NEVER;
    private long overdueAt = Sockets.now() + Retries.START_WAIT; // When being down has to be explained
    private long writeAt = -Machine.NEVER;
    private long renewAt;
    private Attempt writing;
    private Attempt renewing; // It runs beside a write, whose upload may take longer than the TTL.
    private Attempt deleting;
    private Sockets doubtful; // An unanswered write may still be on its way there, and no later one may overtake it.

    Keeper(Operations<?, ?> operations, byte[] key, KeepOptions options, String noun, String writeOp) {
        if (operations.fence() != null)
            throw new IllegalArgumentException("a kept entry or an owned table cannot be fenced; use the map without "
                + "withFence");
        grid = operations.grid();
        map = operations.name();
        this.key = key.clone();
        this.writeOp = writeOp;
        name = "the " + noun + " " + Call.quote(key);
        ttl = options.ttl;
        ifFree = options.ifFree;
        states = new StateFeed<>(State.DOWN, grid.background.notifier);
        retries = grid.background.retries(name, null);
        task = grid.background.scheduler.new Task(this::step, fault -> retries.failed(Retries.reasonOf(fault), 0));
    }

    /** Whether the server lacks something that it should have. */
    abstract boolean needsWrite();

    /** Calls {@link #write} with whatever is due. */
    abstract void sendWrite();

    /** The write has succeeded. This must set {@link #stored} if the entry now exists. */
    abstract void onWritten();

    /** Returns false to leave the failure to the usual retries, and true if it has dealt with it. */
    abstract boolean onWriteFailed(ZgridException fault);

    /** Fails the futures of the program's writes. */
    abstract void failWaiters(ZgridException fault);

    /** The write was rejected before the entry was ever up. */
    abstract void onFirstRejection(ZgridException fault);

    /** The server has lost the entry. */
    void onLapse() {
    }

    /** Whether a write is due that can succeed although the last one has failed. */
    boolean canSkipPause() {
        return false;
    }

    /** Whether the write in flight can create the entry again, and so give it a new token. */
    boolean mayCreate() {
        return true;
    }

    /** Whether the write in flight starts a new entry, so that the verdict of a renewal beside it means nothing. */
    boolean isResetting() {
        return false;
    }

    final synchronized void start() {
        grid.holdings.kept.add(this);
        if (grid.sockets.isClosed()) {
            finish();
            throw closedError();
        }
        sendWrite();
        task.wakeAt(overdueAt);
        grid.background.open();
    }

    /** Keeps a taken name out of the log, for a caller that expects some. */
    final synchronized void expectTaken() {
        announcesTaken = false;
    }

    final synchronized State state() {
        if (!isFinal(states.current()) && Sockets.now() >= overdueAt) {
            retries.overdue(stored ? "RENEW" : writeOp, "the cluster has not confirmed the entry in time",
                grid.background.connectionFailure());
            overdueAt = Machine.NEVER;
            states.set(State.DOWN);
            states.signal();
        }
        return states.current();
    }

    final synchronized ZgridException error() {
        state();
        return retries.error() != null ? retries.error() : rejected;
    }

    final Runnable onState(Consumer<State> callback) {
        state();
        return states.add(callback);
    }

    /** Waits until the state is UP and the further condition holds. */
    final boolean awaitUp(BooleanSupplier condition, Duration wait) throws InterruptedException {
        return states.await(() -> {
            State state = state();
            ZgridException fault = isFinal(state) ? endReason() : retries.firstRejection();
            if (fault != null) throw fault;
            return state == State.UP && condition.getAsBoolean();
        }, wait);
    }

    final synchronized long token() {
        return token == null ? 0 : token;
    }

    final synchronized Fence fence() {
        if (token == null)
            throw new ZgridException.Fenced(name + " has no token, because it was never stored; wait for awaitUp first",
                Status.FENCED);
        return new Fence(map, key, token);
    }

    /** Throws the reason if the work has ended. */
    final synchronized void checkOpen() {
        if (isFinal(state())) throw endReason();
    }

    /** The program has changed something. Sending it on the caller's thread keeps it in order with its other calls. */
    final void writeSoon() {
        rejected = null;
        if (writing == null && isWriteTime()) sendWrite();
        else task.wake();
    }

    private boolean isWriteTime() {
        return Sockets.now() >= writeAt || canSkipPause();
    }

    private static boolean isFinal(State state) {
        return state != State.UP && state != State.DOWN;
    }

    private ZgridException endReason() {
        return state() == State.CLOSED ? closedError() : retries.error();
    }

    private ZgridException closedError() {
        return new ZgridException.Closed(name + " or its client is closed");
    }

    /** The client has reconnected, and a server without persistence has lost the entry. */
    final synchronized void renewNow() {
        renewAt = writeAt = Sockets.now();
        task.wake();
    }

    private synchronized long step() {
        if (grid.sockets.isClosed()) beginClose();
        if (writing != null && writing.isAnswered()) takeWriteReply(writing);
        if (renewing != null && renewing.isAnswered()) takeRenewalReply(renewing);
        if (isFinal(state())) return windDown();
        long now = Sockets.now();
        long next = overdueAt;
        if (writing == null && needsWrite()) {
            if (isWriteTime()) sendWrite();
            else next = Math.min(next, writeAt);
        }
        if (renewing == null && stored) {
            if (now >= renewAt) renewing = send(grid.background.forRenewal(),
                new Request(Kind.READ, Wire.slotOf(key), "RENEW", map, key, token, Pack.options("stored", version)));
            else next = Math.min(next, renewAt);
        }
        return next;
    }

    /** Only restoring a small entry counts as a renewal. Any other write stays in order with the program's requests. */
    final void write(Object value, long size, Map<String, Object> more) {
        Map<String, Object> options = Pack.options("px", ttl, "owner", token, "stored", version, "instance", instance,
            "nx", ifFree ? true : null);
        options.putAll(more);
        boolean isRenewal = token != null && !stored && size <= SMALL;
        writing = send(isRenewal ? grid.background.forRenewal() : grid.sockets,
            new Request(Kind.WRITE, Wire.slotOf(key), writeOp, map, key, value, options));
    }

    private Attempt send(Sockets preferred, Request request) {
        boolean writes = request.kind == Kind.WRITE;
        if (writes) grid.near.forget(map, key);
        request.timeout = grid.background.timeout;
        request.unordered = !writes;
        Sockets sockets = writes && doubtful != null && doubtful.isConnected() ? doubtful : preferred;
        Attempt attempt = new Attempt(task.expect(request), sockets, Sockets.now(), version);
        grid.background.send(sockets, request);
        return attempt;
    }

    private void takeWriteReply(Attempt attempt) {
        writing = null;
        Request reply = attempt.request;
        if (reply.status == Status.MAYBE) doubtful = attempt.sockets;
        if (reply.status == Status.OK) {
            token = (Long) reply.value;
            version = reply.version;
            doubtful = null;
        }
        if (isFinal(states.current())) return;
        if (reply.status == Status.OK) {
            writeAt = -Machine.NEVER;
            onWritten();
            if (stored) confirm(reply.executedAfter());
            return;
        }
        ZgridException fault = isTaken(reply) ? takenError(reply) : Retries.reasonOf(reply);
        if (onWriteFailed(fault)) return;
        writeAt = onFailure(fault, 0);
        if (retries.firstRejection() != null) onFirstRejection(fault);
    }

    /** REPLACED means that an unanswered attempt got the name, and that another client has taken it since. */
    private boolean isTaken(Request reply) {
        return ifFree && token == null && (reply.status == Status.EXISTS || reply.status == Status.REPLACED);
    }

    private static ZgridException takenError(Request reply) {
        return new ZgridException.NameTaken(Call.describe(reply) + ": the name is taken; choose another one, or wait "
            + "until it is free (EXISTS)");
    }

    private void takeRenewalReply(Attempt attempt) {
        renewing = null;
        int status = attempt.request.status;
        //  A write that has succeeded meanwhile may have restored the entry, or changed its token.
        if (isFinal(states.current()) || !attempt.version.equals(version) || !stored) return;
        boolean isGone = status == Status.NOTFOUND || status == Status.REPLACED;
        boolean tokenInDoubt = writing != null && mayCreate() || ifFree && doubtful != null;
        if (status == Status.OK) confirm(attempt.sent);
        else if (isGone && writing != null && isResetting()) renewAt = Sockets.now() + Call.RETRY_PAUSE;
        else if (status == Status.NOTFOUND || isGone && tokenInDoubt) lapse(status, Call.describe(attempt.request));
        else renewAt = onFailure(Retries.reasonOf(attempt.request), Sockets.now() < expiresAt ? ttl : 0);
    }

    /** Stores the entry again. That write also finds out whether it has been replaced. */
    final void lapse(int status, String request) {
        stored = false;
        writeAt = expiresAt = Sockets.now();
        retries.note(ZgridException.of(status, request,
            "the server no longer has the entry, so it is being stored again"));
        onLapse();
        states.set(State.DOWN);
    }

    /** Names the write in an error message. */
    final String describeWrite() {
        return writeOp + " " + Call.quote(map) + " " + Call.quote(key);
    }

    private void confirm(long sent) {
        renewAt = sent + ttl / 3;
        expiresAt = Math.max(expiresAt, sent + ttl);
        //  A reply that is older than the TTL does not prove that the entry still exists.
        if (expiresAt <= Sockets.now()) return;
        overdueAt = expiresAt;
        if (!writeFailed || !needsWrite() || states.current() == State.DOWN) retries.succeeded();
        states.set(State.UP);
    }

    /** Returns when to try again. */
    private long onFailure(ZgridException fault, long runningLease) {
        if (fault instanceof ZgridException.Closed) {
            beginClose();
            return Machine.NEVER;
        }
        long pause = 0;
        if (fault instanceof ZgridException.NameTaken && !announcesTaken) retries.note(fault);
        else pause = retries.failed(fault, runningLease);
        if (Retries.classify(fault) == Retries.Failure.FINAL)
            end(fault.status == Status.REPLACED ? State.REPLACED : State.FAILED);
        states.signal();
        return Sockets.now() + pause;
    }

    /**
     * Completes a future, which may be null. That happens on another thread, because the program's callbacks must not
     * delay other renewals, and after the present step, so that they see its result.
     */
    final void settle(CompletableFuture<Void> future, ZgridException fault) {
        if (future == null) return;
        grid.background.notifier.execute(() -> {
            state(); // This waits for the monitor.
            if (fault == null) future.complete(null);
            else future.completeExceptionally(fault);
        });
    }

    private void end(State state) {
        states.set(state);
        failWaiters(endReason());
    }

    private long windDown() {
        if (writing != null) return Machine.NEVER; // Its reply has the token for UNKEEP.
        if (states.current() != State.CLOSED || token == null || deleting != null && deleting.isAnswered()) finish();
        else if (deleting == null) deleting = send(grid.background.forRenewal(),
            new Request(Kind.WRITE, Wire.slotOf(key), "UNKEEP", map, key, token).asUpkeep());
        return Machine.NEVER;
    }

    private void finish() {
        task.cancel();
        grid.holdings.kept.remove(this);
        finished.countDown();
    }

    final synchronized void beginClose() {
        if (isFinal(states.current())) return;
        end(State.CLOSED);
        if (renewing != null) renewing.sockets.abandon(renewing.request);
        if (writing != null && !grid.background.isConnected()) writing.sockets.abandon(writing.request);
        task.wake();
    }

    final void close() {
        beginClose();
        try {
            finished.await(grid.sockets.machine.timeout, TimeUnit.MILLISECONDS);
        } catch (InterruptedException stop) {
            Thread.currentThread().interrupt();
        }
    }
}
