//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.function.Consumer;

/** Starts the client's threads, and shields them from the program's callbacks. */
final class Threads {
    static final long RETRY = 1000; // Milliseconds after a failed start until the next attempt
    static volatile Consumer<Thread> starter = Thread::start; // Tests replace this to simulate a thread limit.

    private Threads() {
    }

    /** Returns false if the process has reached its thread limit, which Java reports as OutOfMemoryError. */
    static boolean tryStart(Thread thread) {
        try {
            starter.accept(thread);
            return true;
        } catch (OutOfMemoryError limit) {
            return false;
        }
    }

    /** Throws {@link ZgridException.Unavailable} if the process has reached its thread limit. */
    static void start(Thread thread) {
        if (!tryStart(thread))
            throw ZgridException.from(Status.UNAVAILABLE, "cannot start the thread " + Json.write(thread.getName()),
                Cause.shortage("threads; raise its limit"));
    }

    /** Runs a callback. Whatever it throws goes to the uncaught exception handler, and an interrupt is cleared. */
    static <T> void call(Consumer<? super T> callback, T argument) {
        try {
            callback.accept(argument);
        } catch (Throwable fault) { // Other JVM languages can throw checked exceptions too.
            try {
                Thread.currentThread().getUncaughtExceptionHandler().uncaughtException(Thread.currentThread(), fault);
            } catch (Throwable ignored) {
                // The JVM also ignores what a handler throws.
            }
        }
        Thread.interrupted();
    }
}
