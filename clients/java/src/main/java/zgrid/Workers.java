//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** Threads for the loaders and transaction functions of asynchronous calls, which may block. Idle ones end. */
final class Workers implements Executor {
    private static final int THREADS = 256;
    private static final int BACKLOG = 1_000_000;

    private final ThreadPoolExecutor pool = new ThreadPoolExecutor(THREADS, THREADS, 1, TimeUnit.SECONDS,
        new LinkedBlockingQueue<>(BACKLOG), work -> Callbacks.daemon(work, "zgrid worker"));

    Workers() {
        pool.allowCoreThreadTimeOut(true);
    }

    @Override
    public void execute(Runnable work) {
        try {
            pool.execute(work);
        } catch (RejectedExecutionException fault) {
            throw new ZgridException.Unavailable(
                BACKLOG + " loads and transactions are already waiting; start fewer at a time", Status.BUSY);
        }
    }

    <T> CompletableFuture<T> start(Supplier<T> work) {
        try {
            return CompletableFuture.supplyAsync(work, this);
        } catch (ZgridException.Unavailable fault) {
            return CompletableFuture.failedFuture(fault);
        }
    }
}
