//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.Iterator;
import java.util.NoSuchElementException;
import java.util.function.BooleanSupplier;

/** Turns a poll with a timeout into an iterator that ends when its source is closed or its thread is interrupted. */
final class PollingIterator<T> implements Iterator<T> {
    /** Returns null if nothing arrives in time. */
    interface Source<T> {
        T poll(Duration wait) throws InterruptedException;
    }

    private final Source<T> source;
    private final BooleanSupplier closed;
    private T next;

    PollingIterator(Source<T> source, BooleanSupplier closed) {
        this.source = source;
        this.closed = closed;
    }

    @Override
    public boolean hasNext() {
        try {
            while (next == null && !closed.getAsBoolean()) next = source.poll(Duration.ofHours(1));
        } catch (InterruptedException stop) {
            Thread.currentThread().interrupt();
        }
        return next != null;
    }

    @Override
    public T next() {
        if (!hasNext()) throw new NoSuchElementException();
        T found = next;
        next = null;
        return found;
    }
}
