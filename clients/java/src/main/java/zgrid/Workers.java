//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** Threads for the loaders and transaction functions of asynchronous calls, which may block. Idle ones end. */
final class Workers {
    private static final int THREADS = 256;
    private static final int BACKLOG = 1_000_000;

    private final ThreadPoolExecutor pool = new ThreadPoolExecutor(THREADS, THREADS, 1, TimeUnit.SECONDS,
        new LinkedBlockingQueue<>(BACKLOG), work -> Callbacks.daemon(work, "zgrid worker"));

    Workers() {
        pool.allowCoreThreadTimeOut(true);
    }

    <T> CompletableFuture<T> start(Supplier<T> work) {
        try {
            return CompletableFuture.supplyAsync(work, pool);
        } catch (RejectedExecutionException fault) {
            return CompletableFuture.failedFuture(new ZgridException.Unavailable(
                BACKLOG + " loads and transactions are already waiting; start fewer at a time", Status.BUSY));
        }
    }
}
