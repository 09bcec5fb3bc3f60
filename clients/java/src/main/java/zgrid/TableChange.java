//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;

/**
 * One difference that a commit has made to a followed table; see {@link FollowBuilder}.
 *
 * <table>
 * <caption>The changes of a hash</caption>
 * <tr><th>Event<th>Kind<th>Field
 * <tr><td>A row was set<td>PUT<td>The row's
 * <tr><td>A row was removed<td>DELETE<td>The row's
 * <tr><td>The hash is new, or has begun or finished loading<td>COLLECTION<td>null
 * <tr><td>The hash is gone with all its rows<td>DELETE, EXPIRE or EVICT, or PUT if a value has replaced it<td>null
 * </table>
 *
 * @param <K> the key and the field
 * @param <V> the value
 */
public final class TableChange<K, V> {
    private final Change.Kind kind;
    private final K key;
    private final K field;
    private final V value;
    private final long version;
    private final Duration ttl;

    TableChange(Change.Kind kind, K key, K field, V value, long version) {
        this(kind, key, field, value, version, GridMap.FOREVER);
    }

    TableChange(Change.Kind kind, K key, K field, V value, long version, Duration ttl) {
        this.kind = kind;
        this.key = key;
        this.field = field;
        this.value = value;
        this.version = version;
        this.ttl = ttl;
    }

    /** What happened to the entry, the hash or the row. */
    public Change.Kind kind() {
        return kind;
    }

    /** The key of the entry or the hash. */
    public K key() {
        return key;
    }

    /** The row's field, or null if the change concerns the whole key. */
    public K field() {
        return field;
    }

    /** The new value, or null unless the kind is PUT. */
    public V value() {
        return value;
    }

    /** The key's version with this change, or 0 if a snapshot has shown that the key is gone. */
    public long version() {
        return version;
    }

    /** Whether the change concerns one row of a hash. */
    public boolean isRow() {
        return field != null;
    }

    /** Whether the entry, the hash or the row is gone, be it deleted, expired or evicted. */
    public boolean isRemoval() {
        return kind != Change.Kind.PUT && kind != Change.Kind.COLLECTION;
    }

    /** The same change for a callback of a table without rows. */
    Change<K, V> toChange() {
        return new Change<>(kind, key, value, version, ttl, null);
    }

    @Override
    public String toString() {
        return kind + " " + key + (isRow() ? "[" + field + "]" : "") + (kind == Change.Kind.PUT ? "=" + value : "");
    }
}
