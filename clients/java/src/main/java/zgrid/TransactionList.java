//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Collection;
import java.util.List;

/**
 * A list inside a {@link Transaction}. See {@link TransactionCollection}.
 *
 * @param <V> the values
 */
public final class TransactionList<V> extends TransactionCollection<V> {
    private final GridList<V> list;

    TransactionList(Transaction transaction, GridList<V> list) {
        super(transaction, list);
        this.list = list;
    }

    /** Prepends a value. */
    public void addFirst(V value) {
        update("LPUSH", list.encode(value));
    }

    /** Appends a value. */
    public void addLast(V value) {
        update("RPUSH", list.encode(value));
    }

    /** Appends several values. */
    public void addAll(Collection<? extends V> values) {
        if (!values.isEmpty()) update("RPUSH", list.encodeAll(values));
    }

    /** Replaces the value at an index. The transaction fails if that is out of range. */
    public void set(long index, V value) {
        update("LSET", index, list.encode(value));
    }

    /** Removes the first occurrence of a value. */
    public void remove(V value) {
        update("LREM", 1, list.encode(value));
    }

    /** Keeps only the values between two indexes, including both. */
    public void trim(long first, long last) {
        update("LTRIM", first, last);
    }

    /** Removes and returns the first value, or null if the list is empty. */
    public V pollFirst() {
        return list.pollFirst();
    }

    /** Removes and returns the last value, or null if the list is empty. */
    public V pollLast() {
        return list.pollLast();
    }

    /** The value at an index, or null if that is out of range. */
    public V get(long index) {
        return list.get(index);
    }

    /** The index of the first occurrence of a value, or -1. */
    public long indexOf(V value) {
        return list.indexOf(value);
    }

    /** A copy of the values between two indexes, including both. {@code range(0, -1)} is the whole list. */
    public List<V> range(long first, long last) {
        return list.range(first, last);
    }
}
