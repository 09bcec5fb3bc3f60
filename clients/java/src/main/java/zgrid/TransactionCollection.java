//  SPDX-License-Identifier: MPL-2.0
package zgrid;

/**
 * A hash, list, set or sorted set inside a {@link Transaction}. Writes take effect when it commits. They return nothing
 * and cannot conflict. Reads see those writes, and make the transaction depend on the whole collection. The poll
 * methods both read and write.
 *
 * @param <V> the elements
 */
public abstract class TransactionCollection<V> {
    private final Transaction transaction;
    private final GridCollection<V> collection;

    TransactionCollection(Transaction transaction, GridCollection<V> collection) {
        this.transaction = transaction;
        this.collection = collection;
        collection.join(transaction);
    }

    /** The number of elements. */
    public long size() {
        return collection.size();
    }

    /** Whether there are no elements. */
    public boolean isEmpty() {
        return collection.isEmpty();
    }

    /** Runs any command that only reads. Arguments and results are as for {@link GridCollection#call}. */
    public Object query(String command, Object... arguments) {
        if (!GridCollection.isQuery(command))
            throw new IllegalArgumentException(command + " is not a read-only command; use update for writes");
        return collection.call(command, arguments);
    }

    /** Runs any command that writes, except SPOP, when the transaction commits. */
    public void update(String command, Object... arguments) {
        transaction.write(collection.thenCall(command, arguments));
    }
}
