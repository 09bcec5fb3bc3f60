//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.function.Consumer;

/** Passes changes of the connection state to callbacks without ever waiting for them. */
final class StateFeed {
    private static final int BACKLOG = 64; // Changes that wait for a callback that is blocked

    private static final class Listener {
        final Consumer<ConnectionState> callback;
        final Deque<ConnectionState> backlog = new ArrayDeque<>();
        boolean running;

        Listener(Consumer<ConnectionState> callback) {
            this.callback = callback;
        }
    }

    private final List<Listener> listeners = new ArrayList<>();
    private volatile ConnectionState current = ConnectionState.DISCONNECTED;

    ConnectionState current() {
        return current;
    }

    void set(ConnectionState state) {
        if (state == current) return;
        synchronized (this) {
            current = state;
            listeners.forEach(this::enqueue);
        }
    }

    /** Returns an action that removes the callback. */
    synchronized Runnable add(Consumer<ConnectionState> callback) {
        Listener listener = new Listener(callback);
        listeners.add(listener);
        enqueue(listener);
        return () -> remove(listener);
    }

    private synchronized void remove(Listener listener) {
        listeners.remove(listener);
        listener.backlog.clear();
    }

    private void enqueue(Listener listener) {
        if (listener.backlog.size() >= BACKLOG) { // Dropping a pair keeps the states alternating
            listener.backlog.poll();
            listener.backlog.poll();
        }
        listener.backlog.add(current);
        if (listener.running) return;
        listener.running = true;
        Callbacks.daemon(() -> deliver(listener), "zgrid state").start();
    }

    private synchronized ConnectionState next(Listener listener) {
        listener.running = !listener.backlog.isEmpty();
        return listener.backlog.poll();
    }

    private void deliver(Listener listener) {
        for (ConnectionState state = next(listener); state != null; state = next(listener)) {
            try {
                listener.callback.accept(state);
            } catch (RuntimeException | Error fault) {
                Thread.currentThread().getUncaughtExceptionHandler().uncaughtException(Thread.currentThread(), fault);
            }
        }
    }
}
