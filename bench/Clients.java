//  Clients: what a request costs a program in Java: the client of clients/java against Lettuce and Jedis, alternating.
//  bench/clients starts it with the servers. Prints lines of the table; exits with 1 if one misses its target.
//  Usage: Clients ZGRID REDIS_PORT
//  SPDX-License-Identifier: MPL-2.0

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.codec.ByteArrayCodec;
import io.lettuce.core.codec.RedisCodec;
import io.lettuce.core.codec.StringCodec;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Function;
import redis.clients.jedis.Jedis;
import zgrid.AsyncMap;
import zgrid.Grid;
import zgrid.GridMap;

public final class Clients {
    private static final int ROUNDS = Integer.parseInt(System.getenv().getOrDefault("ROUNDS", "5"));
    private static final int COUNT = Integer.parseInt(System.getenv().getOrDefault("COUNT", "5000"));
    private static final byte[] VALUE = "v".repeat(100).getBytes();
    private static final int CPU_TURNS = 10;
    private static int missed;

    private interface Run {
        void run() throws Exception;
    }

    /** Microseconds for each of so many requests. */
    private static double cost(int count, Run run) throws Exception {
        long begin = System.nanoTime();
        run.run();
        return (System.nanoTime() - begin) / 1000.0 / count;
    }

    /** The CPU time of the whole process, in microseconds per request. Its clock is coarse, so this runs longer. */
    private static double cpuCost(Run run) throws Exception {
        long begin = cpuNanoseconds();
        for (int turn = 0; turn < CPU_TURNS; turn++) run.run();
        return (cpuNanoseconds() - begin) / 1000.0 / COUNT / CPU_TURNS;
    }

    private static long cpuNanoseconds() {
        return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos();
    }

    /** So many threads, each of which waits for its requests one by one. */
    private static Run threads(int tasks, Consumer<String> request) {
        return () -> {
            List<Thread> threads = new ArrayList<>();
            for (int task = 0; task < tasks; task++) {
                String key = "key " + task;
                threads.add(new Thread(() -> {
                    for (int turn = 0; turn < COUNT / tasks; turn++) request.accept(key);
                }));
            }
            threads.forEach(Thread::start);
            for (Thread thread : threads) thread.join();
        };
    }

    /** So many chains of futures. */
    private static Run futures(int tasks, Function<String, CompletionStage<?>> request) {
        return () -> {
            List<CompletableFuture<?>> chains = new ArrayList<>();
            for (int task = 0; task < tasks; task++) {
                CompletableFuture<Void> end = new CompletableFuture<>();
                chains.add(end);
                next("key " + task, COUNT / tasks, request, end);
            }
            for (CompletableFuture<?> chain : chains) chain.join();
        };
    }

    private static void next(String key, int left, Function<String, CompletionStage<?>> request,
        CompletableFuture<Void> end) {
        if (left == 0) end.complete(null);
        else request.apply(key).whenComplete((found, fault) -> {
            if (fault != null) end.completeExceptionally(fault);
            else next(key, left - 1, request, end);
        });
    }

    private static double median(List<double[]> took, Function<double[], Double> figure) {
        return took.stream().map(figure).sorted().toList().get(took.size() / 2);
    }

    private static void compare(String what, Run ours, Run theirs) throws Exception {
        compare(what, 1.0, () -> cost(COUNT, ours), () -> cost(COUNT, theirs));
    }

    private static void compare(String what, double wanted, Callable<Double> ours, Callable<Double> theirs)
        throws Exception {
        List<double[]> took = new ArrayList<>();
        for (int round = -3; round < ROUNDS; round++) { // The first ones are for the compiler
            double[] pair = {ours.call(), theirs.call()};
            if (round >= 0) took.add(pair);
        }
        double ratio = median(took, pair -> pair[1] / pair[0]);
        System.out.printf("%-20s %9.0f µs %9.0f µs %10.2f %8.2f%n", what, median(took, pair -> pair[0]),
            median(took, pair -> pair[1]), ratio, wanted);
        if (ratio < wanted) missed++;
    }

    public static void main(String[] arguments) throws Exception {
        RedisClient redis = RedisClient.create("redis://127.0.0.1:" + arguments[1]);
        try (Grid grid = Grid.connect(arguments[0]); Jedis jedis = new Jedis("127.0.0.1", Integer.parseInt(arguments[1]));
            StatefulRedisConnection<String, byte[]> store =
                redis.connect(RedisCodec.of(StringCodec.UTF8, ByteArrayCodec.INSTANCE))) {
            GridMap<String, byte[]> entries = grid.map("bench");
            AsyncMap<String, byte[]> futures = entries.async();
            compare("CPU per GET (Jedis)", 1 / 1.3, () -> cpuCost(threads(1, entries::get)),
                () -> cpuCost(threads(1, key -> jedis.get(key.getBytes()))));
            for (int tasks : new int[] {1, 50}) {
                String name = tasks == 1 ? "one %s at a time" : tasks + " threads, %s";
                compare(name.formatted("PUT"), threads(tasks, key -> entries.set(key, VALUE)),
                    threads(tasks, key -> store.sync().set(key, VALUE)));
                compare(name.formatted("GET"), threads(tasks, entries::get),
                    threads(tasks, key -> store.sync().get(key)));
            }
            compare("50 futures, PUT", futures(50, key -> futures.set(key, VALUE)),
                futures(50, key -> store.async().set(key, VALUE)));
            compare("50 futures, GET", futures(50, futures::get), futures(50, key -> store.async().get(key)));
        }
        redis.shutdown();
        System.exit(missed > 0 ? 1 : 0);
    }
}
