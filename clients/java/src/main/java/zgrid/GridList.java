//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Collection;
import java.util.List;

/**
 * A list in which negative indexes count from the end, from {@link GridMap#list}.
 *
 * @param <V> the values
 */
public final class GridList<V> extends GridCollection<V> {
    GridList(Operations<?, V> map, byte[] key) {
        super(map, key);
    }

    @Override
    public long size() {
        return number("LLEN");
    }

    /** Prepends a value, and returns the new length. */
    public long addFirst(V value) {
        return number("LPUSH", encode(value));
    }

    /** Appends a value, and returns the new length. */
    public long addLast(V value) {
        return number("RPUSH", encode(value));
    }

    /** Appends several values, and returns the new length. */
    public long addAll(Collection<? extends V> values) {
        return values.isEmpty() ? size() : number("RPUSH", encodeAll(values));
    }

    /** Removes and returns the first value, or null if the list is empty. */
    public V pollFirst() {
        return decode(call("LPOP"));
    }

    /** Removes and returns the last value, or null if the list is empty. */
    public V pollLast() {
        return decode(call("RPOP"));
    }

    /** The value at an index, or null if that is out of range. */
    public V get(long index) {
        return decode(call("LINDEX", index));
    }

    /** Replaces the value at an index. Throws {@link ZgridException.Conflict} if that is out of range. */
    public void set(long index, V value) {
        call("LSET", index, encode(value));
    }

    /** The index of the first occurrence of a value, or -1. */
    public long indexOf(V value) {
        return call("LPOS", encode(value)) instanceof Long index ? index : -1;
    }

    /** Removes the first occurrence of a value, and returns whether there was one. */
    public boolean remove(V value) {
        return number("LREM", 1, encode(value)) > 0;
    }

    /** A copy of the values between two indexes, including both. {@code range(0, -1)} is the whole list. */
    public List<V> range(long first, long last) {
        return decodeAll(call("LRANGE", first, last));
    }

    /** Keeps only the values between two indexes, including both. */
    public void trim(long first, long last) {
        call("LTRIM", first, last);
    }
}
