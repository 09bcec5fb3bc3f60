//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.HashSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/**
 * The timer of a client's background work. Its thread starts with the client, so a later thread limit cannot stop the
 * renewals. Unlike an executor, it loses no work if the heap is full: a step may run at any time, so all of them
 * simply run again. Times are from {@link Sockets#now}.
 */
final class Scheduler {
    private static final long PAUSE_NANOSECONDS = 200_000_000; // After the heap was full

    /** One piece of work. It is scheduled from its first {@link #wake} until it is cancelled. */
    final class Task implements Comparable<Task> {
        private final LongSupplier step;
        private final Consumer<Throwable> onCrash;
        private long number;
        private long due = Machine.NEVER;
        private boolean cancelled;

        /** The step does whatever is due without blocking, and returns when it should run next. */
        Task(LongSupplier step, Consumer<Throwable> onCrash) {
            this.step = step;
            this.onCrash = onCrash;
        }

        void wake() {
            wakeAt(Sockets.now());
        }

        /** Runs the step no later than this. */
        void wakeAt(long time) {
            synchronized (Scheduler.this) {
                if (cancelled || time >= due) return;
                try {
                    if (number == 0) number = ++lastNumber;
                    tasks.add(this);
                    queue.remove(this);
                    due = time;
                    queue.add(this);
                    if (queue.first() != this) return;
                } catch (OutOfMemoryError full) {
                    incomplete = true;
                }
            }
            if (Thread.currentThread() != thread) LockSupport.unpark(thread);
        }

        /** Makes the reply to a request wake this task. */
        Request expect(Request request) {
            request.observer = reply -> {
                reply.settle();
                wake();
            };
            return request;
        }

        void cancel() {
            synchronized (Scheduler.this) {
                cancelled = true;
                tasks.remove(this);
                queue.remove(this);
            }
        }

        @Override
        public int compareTo(Task other) {
            return due != other.due ? Long.compare(due, other.due) : Long.compare(number, other.number);
        }
    }

    private final Thread thread = Callbacks.daemon(this::run, "zgrid timer");
    private final Set<Task> tasks = new HashSet<>();
    private final TreeSet<Task> queue = new TreeSet<>();
    private long lastNumber;
    private volatile boolean incomplete; // A task may be missing from the queue.
    private boolean closed;

    void start() {
        Threads.start(thread);
    }

    /** Ends the thread once the steps that are due have run. */
    synchronized void close() {
        closed = true;
        LockSupport.unpark(thread);
    }

    private void run() {
        for (boolean more = true; more;) {
            try {
                more = runNext();
            } catch (OutOfMemoryError full) {
                incomplete = true;
            }
            Thread.interrupted();
            if (incomplete) LockSupport.parkNanos(PAUSE_NANOSECONDS);
        }
    }

    private boolean runNext() {
        Task task = null;
        long wait;
        synchronized (this) {
            if (incomplete) requeueAll();
            wait = queue.isEmpty() ? Machine.NEVER : queue.first().due - Sockets.now();
            if (wait <= 0) {
                task = queue.pollFirst();
                task.due = Machine.NEVER;
            } else if (closed) return false;
        }
        if (task == null) LockSupport.parkNanos(Math.min(wait, Integer.MAX_VALUE) * 1_000_000);
        else {
            try {
                task.wakeAt(task.step.getAsLong());
            } catch (RuntimeException | Error fault) {
                task.wakeAt(Sockets.now() + Retries.OBSTACLE_PAUSE);
                Threads.call(task.onCrash, fault);
            }
        }
        return true;
    }

    private void requeueAll() {
        queue.clear();
        for (Task task : tasks) {
            task.due = Sockets.now();
            queue.add(task);
        }
        incomplete = false;
    }
}
