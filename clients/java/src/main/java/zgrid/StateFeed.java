//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/** Passes changes of a state to callbacks without ever waiting for them. */
final class StateFeed<S> {
    private static final int BACKLOG = 64; // Changes that wait for a callback that is blocked

    private static final class Listener<S> {
        final Consumer<S> callback;
        final Deque<S> backlog = new ArrayDeque<>();
        boolean running;

        Listener(Consumer<S> callback) {
            this.callback = callback;
        }
    }

    private final List<Listener<S>> listeners = new ArrayList<>();
    private final Executor executor;
    private volatile S current;
    private volatile long signals;

    StateFeed(S initial, Executor executor) {
        current = initial;
        this.executor = executor;
    }

    S current() {
        return current;
    }

    void set(S state) {
        if (state == current) return;
        synchronized (this) {
            current = state;
            signal();
            listeners.forEach(this::enqueue);
        }
    }

    /** Wakes the waiting threads, whose condition depends on more than the state. */
    synchronized void signal() {
        signals++;
        notifyAll();
    }

    /** Returns whether the condition became true in time. It is evaluated without this object's lock, and may throw. */
    boolean await(BooleanSupplier condition, Duration wait) throws InterruptedException {
        long limit = Math.max(0, TimeUnit.NANOSECONDS.convert(wait));
        long begin = System.nanoTime();
        for (;;) {
            long seen = signals;
            if (condition.getAsBoolean()) return true;
            long left = limit - (System.nanoTime() - begin);
            if (left <= 0) return false;
            synchronized (this) {
                if (signals == seen) TimeUnit.NANOSECONDS.timedWait(this, left);
            }
        }
    }

    /** Returns an action that removes the callback. */
    synchronized Runnable add(Consumer<S> callback) {
        Listener<S> listener = new Listener<>(callback);
        listeners.add(listener);
        enqueue(listener);
        return () -> remove(listener);
    }

    private synchronized void remove(Listener<S> listener) {
        listeners.remove(listener);
        listener.backlog.clear();
    }

    private void enqueue(Listener<S> listener) {
        if (listener.backlog.size() >= BACKLOG) { // Dropping a pair keeps the states alternating
            listener.backlog.poll();
            listener.backlog.poll();
        }
        listener.backlog.add(current);
        if (listener.running) return;
        executor.execute(() -> deliver(listener));
        listener.running = true;
    }

    private synchronized S next(Listener<S> listener) {
        listener.running = !listener.backlog.isEmpty();
        return listener.backlog.poll();
    }

    private void deliver(Listener<S> listener) {
        for (S state = next(listener); state != null; state = next(listener)) Threads.call(listener.callback, state);
    }
}
