//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;

/** One call of getOrLoad. After a miss, it runs the key's {@link Load} or waits for the caller that does. */
final class Loader<K, V> {
    private static final Duration WAIT = Duration.ofMinutes(1);

    private final Operations<K, V> map;
    private final Grid grid;
    private final K key;
    private final Function<? super K, ? extends V> function;
    private final long began = System.nanoTime();
    private final long deadline;

    Loader(Operations<K, V> map, K key, Function<? super K, ? extends V> function, Duration wait) {
        this.map = map;
        this.key = key;
        this.function = function;
        grid = map.grid();
        deadline = began / 1_000_000 + Math.clamp(TimeUnit.MILLISECONDS.convert(wait), 0, Machine.NEVER);
    }

    /** A map with its own timeout waits no longer than that for another caller's loader. */
    static Duration defaultWait(Operations<?, ?> map) {
        return map.timeout() == null ? WAIT : Duration.ofMillis(map.timeout());
    }

    V get() {
        for (;;) {
            V present = map.get(key).get(grid.sockets);
            if (present != null) return present;
            Load load = grid.loads.computeIfAbsent(id(), Load::new);
            if (load.claim()) return valueOf(load.run(map, key, function, deadline));
            Load.Outcome outcome = await(load);
            if (isUsable(outcome)) return valueOf(outcome);
        }
    }

    private Load.Outcome await(Load load) {
        try {
            return load.shared.get(deadline - Sockets.now(), TimeUnit.MILLISECONDS);
        } catch (TimeoutException | ExecutionException fault) {
            throw stillLoading();
        } catch (InterruptedException stop) {
            Thread.currentThread().interrupt();
            throw ZgridException.of(Status.TIMEOUT, "getOrLoad", "the thread was interrupted; nothing was changed");
        }
    }

    CompletableFuture<V> start() {
        return map.get(key).start(grid.sockets)
            .thenCompose(present -> present != null ? CompletableFuture.completedFuture(present) : startLoad());
    }

    /** Only the first caller occupies a worker, so that the callers of one slow key cannot use up the pool. */
    private CompletableFuture<V> startLoad() {
        Load.Key id = id();
        Load load = new Load(id);
        Load running = grid.loads.putIfAbsent(id, load);
        if (running != null) return follow(running);
        return grid.workers.start(() -> load.claim() ? load.run(map, key, function, deadline) : null)
            .whenComplete((outcome, rejection) -> {
                if (rejection != null && load.claim()) load.finish(grid, Load.Outcome.failed(rejection));
            })
            .thenCompose(own -> own == null ? follow(load) : CompletableFuture.completedFuture(valueOf(own)));
    }

    /** Continues on a worker, because the program's callbacks must not block the loading thread or the JVM's timer. */
    private CompletableFuture<V> follow(Load load) {
        return load.shared.copy().orTimeout(deadline - Sockets.now(), TimeUnit.MILLISECONDS)
            .exceptionally(timeout -> Load.Outcome.failed(stillLoading()))
            .thenComposeAsync(outcome -> isUsable(outcome) ? CompletableFuture.completedFuture(valueOf(outcome))
                : start(), grid.workers);
    }

    private Load.Key id() {
        return new Load.Key(new Near.Name(map.name(), map.key(key).clone()), map.fence());
    }

    /** A call that began after a delete must not get a value that was loaded before it. */
    private boolean isUsable(Load.Outcome outcome) {
        return outcome != null && outcome.asOf() - began >= 0;
    }

    /** Each caller decodes its own copy with its own codec. An error is thrown unchanged, even a checked one. */
    @SuppressWarnings("unchecked")
    private <E extends Throwable> V valueOf(Load.Outcome outcome) throws E {
        if (outcome.error() != null) throw (E) outcome.error();
        return outcome.data() == null ? null : Operations.decode(map.values(), outcome.data().clone());
    }

    private static ZgridException stillLoading() {
        return ZgridException.of(Status.LOCKED, "getOrLoad", "another caller is still loading the key");
    }
}
