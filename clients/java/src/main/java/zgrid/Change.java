//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;

/**
 * One committed change of an entry, as a {@link Watch} delivers it.
 *
 * @param <K> the key
 * @param <V> the value
 * @param kind what happened
 * @param key the entry's key
 * @param value the new value; null unless the kind is PUT
 * @param version the version of the change
 * @param ttl the time that the entry has left, or {@link GridMap#FOREVER}
 * @param type "hash", "list", "set", "zset" or "stream"; null unless the kind is COLLECTION
 */
public record Change<K, V>(Kind kind, K key, V value, long version, Duration ttl, String type) {
    /**
     * What happened to an entry. A change of only the TTL is a PUT, as is an entry found by a snapshot. For a hash,
     * list, set, sorted set or stream, COLLECTION takes the place of PUT.
     */
    public enum Kind { PUT, DELETE, EXPIRE, EVICT, COLLECTION }

    /** Whether the entry is gone, be it deleted, expired or evicted. A kept entry whose owner has died expires. */
    public boolean isRemoval() {
        return kind == Kind.DELETE || kind == Kind.EXPIRE || kind == Kind.EVICT;
    }
}
