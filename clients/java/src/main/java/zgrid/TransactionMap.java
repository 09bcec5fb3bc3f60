//  SPDX-License-Identifier: MPL-2.0
package zgrid;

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

    /** The queue with this key. It uses the map's codec, but not its TTL. */
    public TransactionQueue<V> queue(K key) {
        return transaction.queue(new GridQueue<>(operations, Step.nameOf(operations, key).key(),
            GridQueue.DEFAULT_LEASE, null));
    }

    /** Removes an entry, if there is one, when the transaction commits. */
    public void delete(K key) {
        transaction.write(Step.delete(Step.nameOf(operations, key)));
    }
}
