//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.function.Function;

/** Loads a missing entry under a lock, so that only one caller in the whole cluster does the work. */
final class Loader {
    private static final Duration WAIT = Duration.ofMinutes(1);
    private static final Duration LEASE = Duration.ofSeconds(3);
    private static final byte[] LOCK_PREFIX = "zgrid.load:".getBytes(StandardCharsets.US_ASCII);

    private Loader() {
    }

    /** A map with its own timeout waits no longer than that for another caller's loader. */
    static Duration defaultWait(Operations<?, ?> map) {
        return map.timeout() == null ? WAIT : Duration.ofMillis(map.timeout());
    }

    static <K, V> V load(Operations<K, V> map, K key, Function<? super K, ? extends V> loader, Duration wait) {
        Sockets sockets = map.grid().sockets;
        byte[] name = map.key(key);
        GridLock lock = lock(map, name, wait);
        try {
            map.grid().near.forget(map.name(), name);
            Versioned<V> present = map.entry(key).get(sockets);
            if (present.version() != 0) return present.value();
            V value = loader.apply(key);
            return value == null ? null : map.storeLoaded(key, value).get(sockets);
        } finally {
            try {
                lock.close();
            } catch (ZgridException ignored) {
                // The result matters more, and the lease ends soon
            }
        }
    }

    private static GridLock lock(Operations<?, ?> map, byte[] key, Duration wait) {
        byte[] name = Arrays.copyOf(LOCK_PREFIX, LOCK_PREFIX.length + key.length);
        System.arraycopy(key, 0, name, LOCK_PREFIX.length, key.length);
        for (;;) {
            try {
                return new GridLock(map.grid(), map.name(), name, LEASE).acquireRenewing(wait, null);
            } catch (ZgridException.LockLost ignored) {
                // The short lease has ended during a failover
            }
        }
    }
}
