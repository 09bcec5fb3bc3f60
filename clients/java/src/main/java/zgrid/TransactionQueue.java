//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;

/**
 * A queue inside a {@link Transaction}.
 *
 * @param <V> the values
 */
public final class TransactionQueue<V> {
    private final Transaction transaction;
    private final GridQueue<V> queue;

    TransactionQueue(Transaction transaction, GridQueue<V> queue) {
        this.transaction = transaction;
        this.queue = queue;
    }

    /** Appends a value when the transaction commits. */
    public void push(V value) {
        push(value, Duration.ZERO);
    }

    /** Like {@link #push(Object)}, but workers get the job only after a delay. */
    public void push(V value, Duration delay) {
        transaction.write(queue.thenPush(value, delay));
    }
}
