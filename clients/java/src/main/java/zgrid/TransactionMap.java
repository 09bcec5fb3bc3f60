//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.Objects;

/**
 * A map inside a {@link Transaction}. Reads are repeatable, and see the transaction's own writes.
 *
 * @param <K> the keys
 * @param <V> the values
 */
public final class TransactionMap<K, V> {
    private final Transaction transaction;
    private final Operations<K, V> operations;

    TransactionMap(Transaction transaction, Operations<K, V> operations) {
        this.transaction = transaction;
        this.operations = operations;
    }

    /** The value of a key, or null if there is no entry. */
    public V get(K key) {
        byte[] data = transaction.read(operations, Step.nameOf(operations, key));
        return data == null ? null : Operations.decode(operations.values(), data.clone());
    }

    /** The value of a key, or the fallback if there is no entry. */
    public V getOrDefault(K key, V fallback) {
        V value = get(key);
        return value == null ? fallback : value;
    }

    /** Stores a value when the transaction commits. */
    public void set(K key, V value) {
        transaction.write(Step.put(operations, key, value));
    }

    /** Adds to a counter when the transaction commits. It does not read the counter, so it cannot conflict. */
    public void add(K key, long amount) {
        transaction.write(Step.add(operations, key, amount, null));
    }

    /** Like {@link #add(Object, long)}, for fractions. */
    public void add(K key, double amount) {
        transaction.write(Step.add(operations, key, amount, null));
    }

    /** Like {@link #add(Object, long)}, with a TTL that applies only if it creates the counter. */
    public void add(K key, long amount, Duration ttl) {
        transaction.write(Step.add(operations, key, amount, Objects.requireNonNull(ttl)));
    }

    /** Like {@link #add(Object, long, Duration)}, for fractions. */
    public void add(K key, double amount, Duration ttl) {
        transaction.write(Step.add(operations, key, amount, Objects.requireNonNull(ttl)));
    }

    /** The hash with this key. */
    public TransactionHash<K, V> hash(K key) {
        return new TransactionHash<>(transaction, new GridHash<>(operations, operations.key(key)));
    }

    /** The list with this key. */
    public TransactionList<V> list(K key) {
        return new TransactionList<>(transaction, new GridList<>(operations, operations.key(key)));
    }

    /** The set with this key. */
    public TransactionSet<V> setAt(K key) {
        return new TransactionSet<>(transaction, new GridSet<>(operations, operations.key(key)));
    }

    /** The sorted set with this key. */
    public TransactionSortedSet<V> sortedSet(K key) {
        return new TransactionSortedSet<>(transaction, new GridSortedSet<>(operations, operations.key(key)));
    }

    /** The queue with this key. It uses the map's codec, but not its TTL. */
    public TransactionQueue<V> queue(K key) {
        return transaction.queue(new GridQueue<>(operations, Step.nameOf(operations, key).key()));
    }

    /** Removes an entry, if there is one, when the transaction commits. */
    public void delete(K key) {
        transaction.write(Step.delete(Step.nameOf(operations, key)));
    }
}
