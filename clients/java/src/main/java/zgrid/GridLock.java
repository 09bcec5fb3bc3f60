//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import zgrid.Request.Kind;

/**
 * One acquisition of a lock in the cluster: {@code try (GridLock lock = grid.lock("job")) {...}} releases it. Threads
 * may share the object. It cannot be acquired again, and never affects a later holder.
 */
public final class GridLock implements AutoCloseable {
    static final Duration LEASE = Duration.ofSeconds(30);
    private static final long WAIT_MAX = 60000; // Milliseconds of one LOCK

    final long lease;
    private final Grid grid;
    private final String map;
    private final byte[] key;
    private final AtomicBoolean unlocking = new AtomicBoolean(); // An UNLOCK is in progress, or has had its answer
    private long timeout; // Milliseconds for each request, or 0 for the client's timeout
    private long deadline = Machine.NEVER; // For the whole acquisition
    private volatile Object token;
    private volatile boolean released;
    private volatile Renewal renewal; // null unless it renews itself
    private volatile LeaderRecord record; // null unless this is the lock of an election
    private long sentAt; // System.nanoTime before the last LOCK

    GridLock(Grid grid, String map, byte[] key, Duration lease) {
        this.grid = grid;
        this.map = map;
        this.key = key;
        this.lease = Operations.milliseconds(lease, "lease");
    }

    GridLock withTimeout(Long milliseconds) {
        if (milliseconds != null) timeout = milliseconds;
        return this;
    }

    GridLock withDeadline(long time) {
        deadline = time;
        return this;
    }

    /** Sends a request that is part of the acquisition. A late grant is released, so a timeout leaves no doubt. */
    Request askInTime(Request request) {
        request.notAfter = deadline;
        (request.isRenewal() ? grid.background.forProgram() : grid.sockets).ask(request);
        if (request.status == Status.MAYBE && Sockets.now() >= deadline) {
            request.status = Status.TIMEOUT;
            request.cause = new Cause("the lock was not acquired within the timeout");
        }
        return request;
    }

    private Request request(Kind kind, Object... fields) {
        Request request = new Request(kind, Wire.slotOf(key), fields);
        request.timeout = timeout;
        return request;
    }

    GridLock acquire(Duration wait) {
        long begin = Sockets.now();
        long most = wait.compareTo(Duration.ofDays(36500)) > 0 ? Machine.NEVER : Math.max(0, wait.toMillis());
        for (;;) {
            long left = Math.clamp(begin + most - Sockets.now(), 0, WAIT_MAX);
            sentAt = System.nanoTime();
            Request reply = askInTime(
                request(Kind.WAITS, "LOCK", map, key, null, Pack.options("px", lease, "wait", left)));
            if (reply.status != Status.OK && Thread.currentThread().isInterrupted())
                reply.cause = new Cause("the thread was interrupted while it waited for the lock");
            Call.check(reply, Status.LOCKED);
            if (reply.status == Status.OK) {
                token = reply.value;
                return this;
            }
            if (Sockets.now() - begin >= most) throw Call.failure(reply);
        }
    }

    /** Acquires the lock and starts to renew it, together with the record of a leader if there is one. */
    GridLock acquireRenewing(Duration wait, LeaderRecord leader) {
        grid.holdings.acquiring.incrementAndGet();
        try {
            return acquire(wait).startRenewing(leader);
        } finally {
            grid.holdings.acquiring.decrementAndGet();
        }
    }

    private GridLock startRenewing(LeaderRecord leader) {
        if (System.nanoTime() - sentAt > lease * 100_000) { // It has waited, so the start of the lease is unknown
            sentAt = System.nanoTime();
            Request reply = askInTime(leaseRequest());
            if (reply.status != Status.OK) {
                startUnlock();
                throw Call.failure(reply);
            }
        }
        record = leader;
        renewal = new Renewal(grid, this, leader, sentAt);
        try {
            renewal.start();
        } catch (ZgridException.Unavailable shortage) {
            startUnlock();
            throw shortage;
        }
        return this;
    }

    Request leaseRequest() {
        return request(Kind.WRITE, "LEASE", map, key, token, Map.of("px", lease));
    }

    long grantedToken() {
        return (Long) token;
    }

    private void checkHeld() {
        if (released || isLost()) throw notHeld();
    }

    String describe() {
        return "the lock " + new String(key, StandardCharsets.UTF_8);
    }

    ZgridException notHeld() {
        ZgridException loss = isLost() ? error() : null;
        Throwable cause = loss == null ? null : loss.getCause();
        ZgridException fault = new ZgridException.LockLost(describe() + " is not held"
            + (cause == null ? "" : ": " + cause.getMessage()), -1);
        if (cause != null) fault.initCause(cause);
        return fault;
    }

    /**
     * Why the last background renewal has failed, or null. Once the lock is lost, it is a
     * {@link ZgridException.LockLost} with that failure as its cause.
     */
    public ZgridException error() {
        if (renewal == null) return null;
        renewal.isLost();
        return renewal.retries.error();
    }

    /**
     * Completes if a renewing lock is lost, which happens before its lease ends and another client can take it.
     * Closing the client counts as a loss, but closing the lock does not. Other locks throw IllegalStateException.
     */
    public CompletableFuture<Void> lost() {
        if (renewal == null) throw new IllegalStateException("only a lock from renewingLock can report its loss");
        return renewal.reported.copy();
    }

    /** Whether this is a renewing lock that has been lost. */
    public boolean isLost() {
        return renewal != null && renewal.isLost();
    }

    /** Larger than every earlier one. Throws {@link ZgridException.LockLost} once the lock is released or lost. */
    public long token() {
        checkHeld();
        return grantedToken();
    }

    /** Lets a transaction commit only while this acquisition lasts. It can also be called after that has ended. */
    public Fence fence() {
        return new Fence(map, key, grantedToken());
    }

    /** Begins the lease anew. */
    public void renew() {
        checkHeld();
        Call.check(grid.background.forProgram().ask(leaseRequest()));
    }

    /**
     * Releases the lock, even on an interrupted thread. Further calls do nothing, unless this one failed to reach the
     * cluster. {@link ZgridException.LockLost} means that the lease had ended, so others may have held the lock.
     */
    @Override
    public void close() {
        boolean first = !released;
        released = true;
        Request unlock = startUnlock();
        if (first && isLost()) throw notHeld();
        if (unlock == null || isLost()) return;
        grid.sockets.await(unlock, false);
        if (unlock.status != Status.OK && unlock.status != Status.NOSUCHLOCK) unlocking.set(false);
        Call.check(unlock);
    }

    /** Stops renewing and sends the UNLOCK. Returns null if that has already been done. */
    Request startUnlock() {
        synchronized (unlocking) { // A thread that closes the client must not get ahead of the one that sends
            if (renewal != null) renewal.finish(false);
            if (unlocking.getAndSet(true)) return null;
            if (record != null) grid.sockets.run(record.withdraw(grantedToken()).asUpkeep());
            Request unlock = request(Kind.WRITE, "UNLOCK", map, key, token).asUpkeep();
            grid.sockets.run(unlock);
            return unlock;
        }
    }
}
