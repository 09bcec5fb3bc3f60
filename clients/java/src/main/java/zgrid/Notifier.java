//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.ZoneId;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.TimeZone;
import java.util.concurrent.Executor;
import java.util.function.Consumer;

/**
 * Runs state callbacks, completes the futures of background work, and writes the log, all of which may block. One
 * thread stays until the client is closed, so that a loss is announced even while no new thread can start.
 */
final class Notifier implements Executor {
    private static final int THREADS = 256;
    private static final long IDLE = 1000; // Milliseconds until an additional thread ends
    private static final int WARNINGS = 100; // Further ones are only counted while this many wait for the log.
    private static final Consumer<Runnable> RUN = Runnable::run;

    private final Deque<Runnable> queue = new ArrayDeque<>();
    private final Deque<String> warnings = new ArrayDeque<>();
    private final Scheduler.Task retry;
    private int threads;
    private int free; // Threads that are not in a callback
    private long omitted;
    private long startAt = -Machine.NEVER; // No thread is started before this time.
    private boolean logging;
    private boolean prepared;
    private boolean closed;

    Notifier(Scheduler scheduler) {
        retry = scheduler.new Task(this::dispatch, fault -> { });
    }

    /**
     * Starts the lasting thread, which loads the time zones. The default logger needs them, and if it first opened
     * their file during a shortage of descriptors, they would stay unusable for the whole program.
     */
    synchronized void prepare() {
        if (prepared) return;
        prepared = true;
        execute(() -> TimeZone.getTimeZone(ZoneId.of("Etc/UTC")));
    }

    @Override
    public synchronized void execute(Runnable work) {
        queue.add(work);
        retry.wakeAt(dispatch());
    }

    /** Makes sure that a thread is free for the next callback. Returns when to try again. */
    private synchronized long dispatch() {
        if (queue.isEmpty()) return Machine.NEVER;
        if (free > 0 || threads >= THREADS) {
            notify();
            return Machine.NEVER;
        }
        if (Sockets.now() < startAt && !closed) return startAt;
        if (!Threads.tryStart(Callbacks.daemon(this::run, "zgrid callback"))) {
            startAt = Sockets.now() + Threads.RETRY;
            return startAt;
        }
        threads++;
        free++;
        return Machine.NEVER;
    }

    private void run() {
        for (Runnable work = next(false); work != null; work = next(true)) Threads.call(RUN, work);
    }

    private synchronized Runnable next(boolean wasBusy) {
        if (wasBusy) free++;
        long end = Sockets.now() + IDLE;
        while (queue.isEmpty() && !closed && (free == 1 || Sockets.now() < end)) {
            try {
                wait(free == 1 ? 0 : IDLE);
            } catch (InterruptedException ignored) {
                // It was meant for a callback that has already returned.
            }
        }
        free--;
        Runnable work = queue.poll();
        if (work == null) threads--;
        if (!queue.isEmpty()) {
            if (closed) dispatch();
            else retry.wakeAt(Sockets.now() + 1); // Another thread helps if this callback blocks.
        }
        return work;
    }

    /** Logs a warning without waiting for the logger. */
    synchronized void warn(String text) {
        if (warnings.size() < WARNINGS) warnings.add(text);
        else omitted++;
        if (!logging) execute(this::writeLog);
        logging = true;
    }

    private synchronized String nextWarning() {
        logging = false;
        String text = warnings.poll();
        if (text == null && omitted > 0) {
            text = omitted + " more warnings were omitted because the log could not keep up";
            omitted = 0;
        }
        logging = text != null;
        return text;
    }

    private void writeLog() {
        for (String text = nextWarning(); text != null; text = nextWarning()) Threads.call(Notifier::log, text);
    }

    static void log(String text) {
        System.getLogger("zgrid").log(System.Logger.Level.WARNING, text);
    }

    /** Lets the threads end once they are idle. Later callbacks still run. */
    synchronized void close() {
        closed = true;
        notifyAll();
        dispatch();
    }
}
