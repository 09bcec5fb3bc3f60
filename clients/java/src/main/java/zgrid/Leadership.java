//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;

/** One term as the leader of an election. It renews itself until it is closed or lost. */
public final class Leadership implements AutoCloseable {
    private final GridLock lock;

    private Leadership(GridLock lock) {
        this.lock = lock;
    }

    static Leadership win(Grid grid, String name, ElectionOptions options) {
        long deadline = Operations.deadlineAfter(options.timeout);
        byte[] key = grid.map(options.map, Codec.TEXT).operations.key(name);
        LeaderRecord record = new LeaderRecord(options.map, key,
            options.identity == null ? defaultIdentity() : options.identity, options.lease.toMillis());
        Retries retries = grid.background.retries("the candidate in the election " + Call.quote(name), null);
        long begin = Sockets.now();
        for (;;) {
            Duration left = options.limit.minusMillis(Sockets.now() - begin);
            try {
                GridLock lock = new GridLock(grid, options.map, key, options.lease).withDeadline(deadline)
                    .acquireRenewing(left, record);
                Request reply = lock.askInTime(record.publish(lock.grantedToken()));
                if (reply.status == Status.OK) return new Leadership(lock);
                lock.startUnlock();
                throw lock.isLost() ? lock.notHeld() : Call.failure(reply); // A pause may have outlasted the lease
            } catch (ZgridException fault) {
                boolean again = fault.isTransient() || fault instanceof ZgridException.LockLost;
                if (!again || Thread.currentThread().isInterrupted() || Sockets.now() >= deadline
                    || Duration.ofMillis(Sockets.now() - begin).compareTo(options.limit) >= 0) throw fault;
                //  A candidate may wait for days, so it must not hide an untrusted certificate, for example.
                long pause = fault.isTransient() ? retries.failed(fault, options.lease.toMillis()) : Call.RETRY_PAUSE;
                if (fault.isTransient() && Sockets.now() - begin >= Retries.START_WAIT)
                    retries.overdue("LOCK", null, null);
                LockSupport.parkNanos(Math.min(pause, deadline - Sockets.now()) * 1_000_000);
            }
        }
    }

    private static String defaultIdentity() {
        String host;
        try {
            host = InetAddress.getLocalHost().getHostName();
        } catch (UnknownHostException fault) {
            host = System.getenv().getOrDefault("HOSTNAME", "localhost");
        }
        return host + ":" + ProcessHandle.current().pid();
    }

    /** The fencing token of this term. Throws {@link ZgridException.LockLost} once the term has ended. */
    public long token() {
        return lock.token();
    }

    /** Lets a transaction commit only while this term lasts. It can also be called after the term has ended. */
    public Fence fence() {
        return lock.fence();
    }

    /** Completes if the leadership is lost, which happens before another leader can be elected. */
    public CompletableFuture<Void> lost() {
        return lock.lost();
    }

    /** Whether the leadership has been lost. */
    public boolean isLost() {
        return lock.isLost();
    }

    /** Like {@link GridLock#error}. */
    public ZgridException error() {
        return lock.error();
    }

    /** Resigns, so that the next candidate takes over at once. After a loss, there is nothing left to do. */
    @Override
    public void close() {
        try {
            lock.close();
        } catch (ZgridException.LockLost ignored) {
            // The term is over either way
        }
    }
}
