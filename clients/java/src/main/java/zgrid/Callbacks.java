//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;

/**
 * Completes futures, which runs the program's callbacks.
 *
 * <p>The thread that reads replies runs them itself, because a switch to another thread would slow every request down.
 * If a callback blocks, a new thread takes over the reading. The displaced thread finishes its callback, helps with
 * those that are still waiting, and ends.
 */
final class Callbacks {
    private static final int TICK = 10; // Milliseconds that callbacks may keep the reader from reading
    private static final int IDLE_TICKS = 100; // Ticks without a callback until the watchdog ends
    private static final int DISPLACED_MAX = 1000; // Beyond this, callbacks wait for one of those threads

    private final Runnable loop;
    private final Deque<Request> waiting = new ArrayDeque<>();
    private final Deque<Request> urgent = new ArrayDeque<>(); // A blocked callback may be waiting for these
    private final Set<Thread> displaced = new HashSet<>();
    private volatile Thread reader;
    private Thread watchdog;
    private boolean watching;
    private boolean running; // The reader is in a callback
    private long startAt = -Machine.NEVER; // No thread is started before this time
    private long started; // Callbacks that the readers have started

    /** The loop runs on each thread that becomes the reader. */
    Callbacks(Runnable loop) {
        this.loop = loop;
    }

    static Thread daemon(Runnable work, String name) {
        Thread thread = new Thread(work, name);
        thread.setDaemon(true);
        return thread;
    }

    synchronized void startReader() {
        reader = daemon(loop, "zgrid");
        Threads.start(reader);
    }

    synchronized Thread reader() {
        return reader;
    }

    boolean isReader() {
        return Thread.currentThread() == reader;
    }

    synchronized void add(Request request) {
        (!displaced.isEmpty() && displaced.contains(request.asker) ? urgent : waiting).add(request);
    }

    /** Whether the reader has a callback to run. */
    synchronized boolean isDue() {
        return !urgent.isEmpty() || !waiting.isEmpty() && displaced.size() < DISPLACED_MAX;
    }

    /** The reader runs callbacks for one tick at most. Returns false if another thread has become the reader. */
    boolean run() {
        long end = Sockets.now() + TICK;
        for (Request request = next(true); request != null; request = next(Sockets.now() < end))
            Threads.call(request.listener, request);
        return isReader();
    }

    private synchronized Request next(boolean inTime) {
        if (!isReader()) {
            Request request = urgent.isEmpty() ? waiting.poll() : urgent.poll();
            if (request == null) displaced.remove(Thread.currentThread());
            return request;
        }
        running = inTime && isDue();
        if (!running) return null;
        started++;
        if (!watching) startWatching();
        return urgent.isEmpty() ? waiting.poll() : urgent.poll();
    }

    /** Called before a thread blocks. If it is the reader, another thread takes over at once. */
    void beforeBlocking() {
        boolean interrupted = false;
        while (isReader() && !displace(Thread.currentThread())) { // Nobody else could read the reply.
            interrupted |= Thread.interrupted();
            LockSupport.parkNanos(TICK * 1_000_000L);
        }
        if (interrupted) Thread.currentThread().interrupt();
    }

    /** Returns false if no thread can take over at the moment. */
    private synchronized boolean displace(Thread thread) {
        if (reader != thread) return true;
        Thread next = start(() -> {
            if (reader() == Thread.currentThread()) loop.run(); // This waits for the assignment below.
        }, "zgrid");
        if (next == null) return false;
        reader = next;
        running = false;
        displaced.add(thread);
        return true;
    }

    private void startWatching() {
        watchdog = start(this::watch, "zgrid watchdog");
        watching = watchdog != null;
    }

    /** Returns null at the thread limit. Attempts are spaced out, because the JVM prints a warning for each. */
    private Thread start(Runnable work, String name) {
        if (Sockets.now() < startAt) return null;
        Thread thread = daemon(work, name);
        if (Threads.tryStart(thread)) return thread;
        startAt = Sockets.now() + Threads.RETRY;
        return null;
    }

    /** The reader has ended for good. */
    synchronized void stop() {
        watching = false;
        LockSupport.unpark(watchdog);
    }

    private void watch() {
        long seen = -1;
        for (int idle = 0;;) {
            synchronized (this) {
                if (started != seen) idle = 0;
                else if (running) displace(reader);
                else if (++idle >= IDLE_TICKS) watching = false;
                if (!watching) return;
                seen = started;
            }
            LockSupport.parkNanos(TICK * 1_000_000L);
        }
    }
}
