//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Map;
import zgrid.Request.Kind;

/**
 * Chooses what a {@link Watch} delivers. Without a key or a prefix, it covers the whole map.
 *
 * @param <K> the keys
 * @param <V> the values
 */
public final class WatchBuilder<K, V> {
    private final Operations<K, V> operations;
    private byte[] filter;
    private boolean prefix;
    private boolean snapshot;
    private String cursor;

    WatchBuilder(Operations<K, V> operations) {
        this.operations = operations;
    }

    /** Limits the watch to one key. */
    public WatchBuilder<K, V> key(K key) {
        filter = operations.key(key);
        prefix = false;
        return this;
    }

    /** Limits the watch to the keys whose encoded form starts with that of this one. */
    public WatchBuilder<K, V> prefix(K start) {
        filter = operations.key(start);
        prefix = true;
        return this;
    }

    /** Makes a new watch deliver the existing entries before the changes. */
    public WatchBuilder<K, V> snapshot() {
        snapshot = true;
        return this;
    }

    /**
     * Resumes a watch, with its key or prefix, from a position that {@link Watch#cursor} returned. null opens a new
     * watch, so a program can make the same calls on its first run and on later ones.
     */
    public WatchBuilder<K, V> cursor(String saved) {
        cursor = saved;
        return this;
    }

    /** Opens the watch. Every change that commits after this call has returned is delivered. */
    public Watch<K, V> open() {
        Feed feed = new Feed(cursor == null ? "" : cursor, false);
        feed.accept(new Call<>(firstRequest(Map.of()), Call::check).get(operations.grid().sockets).value);
        return new Watch<>(operations, feed);
    }

    /** The flags are further options, which the watch's later requests must repeat. */
    Request firstRequest(Map<String, Object> flags) {
        Map<String, Object> options = Pack.options("prefix", prefix ? true : null,
            "snapshot", snapshot && cursor == null ? true : null, "wait", 0L, "checkpoints", true);
        options.putAll(flags);
        return operations.request(Kind.READ, -1, "CHANGES", operations.name(), filter, cursor, options);
    }
}
