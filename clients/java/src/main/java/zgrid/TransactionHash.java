//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Collection;
import java.util.List;
import java.util.Map;

/**
 * A hash inside a {@link Transaction}. See {@link TransactionCollection}.
 *
 * @param <K> the fields
 * @param <V> the values
 */
public final class TransactionHash<K, V> extends TransactionCollection<V> {
    private final GridHash<K, V> hash;

    TransactionHash(Transaction transaction, GridHash<K, V> hash) {
        super(transaction, hash);
        this.hash = hash;
    }

    /** Stores a value. */
    public void set(K field, V value) {
        update("HSET", hash.encodeField(field), hash.encode(value));
    }

    /** Stores a value unless the field exists. */
    public void setIfAbsent(K field, V value) {
        update("HSETNX", hash.encodeField(field), hash.encode(value));
    }

    /** Stores several values. */
    public void putAll(Map<? extends K, ? extends V> entries) {
        if (!entries.isEmpty()) update("HSET", hash.encodeEntries(entries));
    }

    /** Removes a field. */
    public void delete(K field) {
        update("HDEL", hash.encodeField(field));
    }

    /** Removes several fields. */
    public void deleteAll(Collection<? extends K> fields) {
        if (!fields.isEmpty()) update("HDEL", fields.stream().map(hash::encodeField).toArray());
    }

    /** Adds to a field that is absent or holds decimal text. */
    public void add(K field, long amount) {
        update("HINCRBY", hash.encodeField(field), amount);
    }

    /** Like {@link #add(Object, long)}, for fractions. */
    public void add(K field, double amount) {
        update("HINCRBYFLOAT", hash.encodeField(field), amount);
    }

    /** The value of a field, or null if there is none. */
    public V get(K field) {
        return hash.get(field);
    }

    /** The values of those fields that exist. */
    public Map<K, V> getAll(Collection<? extends K> fields) {
        return hash.getAll(fields);
    }

    /** Whether a field exists. */
    public boolean containsKey(K field) {
        return hash.containsKey(field);
    }

    /** A copy of all fields. */
    public List<K> keys() {
        return hash.keys();
    }

    /** A copy of all values. */
    public List<V> values() {
        return hash.values();
    }

    /** A copy of the whole hash. */
    public Map<K, V> toMap() {
        return hash.toMap();
    }
}
