//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;

/** One load of a missing entry. A client's callers share it, and a lock keeps other clients from repeating it. */
final class Load {
    private static final Duration LEASE = Duration.ofSeconds(3);
    private static final byte[] LOCK_PREFIX = "zgrid.load:".getBytes(StandardCharsets.US_ASCII);

    /** Callers with different fences do not share a load, because only some of them may be refused. */
    record Key(Near.Name name, Long fence) {
    }

    /** The encoded value or the error. A call that began after asOf (System.nanoTime) may need something newer. */
    record Outcome(byte[] data, Throwable error, long asOf) {
        static Outcome failed(Throwable error) {
            return new Outcome(null, error, System.nanoTime());
        }
    }

    /** Completes with null if the caller that ran the load gave up, so that another one must take over. */
    final CompletableFuture<Outcome> shared = new CompletableFuture<>();
    private final AtomicBoolean claimed = new AtomicBoolean();
    private final Key id;

    Load(Key id) {
        this.id = id;
    }

    /** Returns true to exactly one caller, which must then call {@link #run} or {@link #finish}. */
    boolean claim() {
        return !claimed.getAndSet(true);
    }

    /** Wakes the callers that are waiting when the client closes, since the loader may never return. */
    void abort() {
        shared.complete(Outcome.failed(ZgridException.of(Status.CLOSED, "getOrLoad", null)));
    }

    void finish(Grid grid, Outcome outcome) {
        grid.loads.remove(id, this);
        shared.complete(outcome);
    }

    /** Waits for the lock until the deadline, and loads the entry on this thread if it is still missing. */
    <K, V> Outcome run(Operations<K, V> map, K key, Function<? super K, ? extends V> loader, long deadline) {
        GridLock lock = null;
        Outcome outcome;
        try {
            lock = lock(map, deadline);
            outcome = fill(map, key, loader);
        } catch (Throwable fault) { // Loaders in other JVM languages can throw checked exceptions too
            outcome = Outcome.failed(fault);
        }
        Request unlock = lock == null ? null : lock.startUnlock();
        boolean gaveUp = lock == null && outcome.error instanceof ZgridException.Locked
            || outcome.error != null && Thread.currentThread().isInterrupted();
        finish(map.grid(), gaveUp ? null : outcome);
        //  A failed UNLOCK is not reported, because the result matters more and the lease ends soon
        boolean unreachable = outcome.error instanceof ZgridException fault && fault.isTransient();
        if (unlock != null && !unreachable && !lock.isLost()) map.grid().sockets.await(unlock, false);
        return outcome;
    }

    private <K, V> Outcome fill(Operations<K, V> map, K key, Function<? super K, ? extends V> loader) {
        Sockets sockets = map.grid().sockets;
        long readAt = System.nanoTime();
        Request found = map.beginLoad(id.name.key()).get(sockets);
        if (found.status == Status.OK) return new Outcome((byte[]) found.value, null, readAt);
        V value = loader.apply(key);
        long loadedAt = System.nanoTime();
        if (value == null) return new Outcome(null, null, loadedAt);
        byte[] data = Operations.encode(map.values(), value);
        byte[] stored = map.storeLoaded(key, data, found.version).get(sockets);
        if (stored == null) stored = (byte[]) map.beginLoad(id.name.key()).get(sockets).value;
        return stored == null ? new Outcome(data, null, readAt) : new Outcome(stored, null, loadedAt);
    }

    private GridLock lock(Operations<?, ?> map, long deadline) {
        byte[] key = id.name.key();
        byte[] name = Arrays.copyOf(LOCK_PREFIX, LOCK_PREFIX.length + key.length);
        System.arraycopy(key, 0, name, LOCK_PREFIX.length, key.length);
        for (;;) {
            try {
                return new GridLock(map.grid(), map.name(), name, LEASE).withTimeout(map.timeout())
                    .acquireRenewing(Duration.ofMillis(deadline - Sockets.now()), null);
            } catch (ZgridException.LockLost ignored) {
                // The short lease has ended during a failover
            }
        }
    }
}
