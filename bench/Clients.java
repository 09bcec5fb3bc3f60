//  Clients: what a request costs a program in Java: the client of clients/java against Lettuce and Jedis, alternating.
//  harness/client_libraries.py starts it, and describes its environment and output.
//  Usage: Clients ZGRID REDIS_PORT
//  SPDX-License-Identifier: MPL-2.0

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.codec.ByteArrayCodec;
import io.lettuce.core.codec.RedisCodec;
import io.lettuce.core.codec.StringCodec;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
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

    private interface Run {
        void run() throws Exception;
    }

    private interface Meter {
        double cost(Run run) throws Exception;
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

    private static void compare(String what, Run ours, Map<String, Run> peers) throws Exception {
        compare(what, run -> cost(COUNT, run), ours, peers);
    }

    /** Prints what each client costs in each round. */
    private static void compare(String what, Meter meter, Run ours, Map<String, Run> peers) throws Exception {
        Map<String, Run> clients = new TreeMap<>(peers);
        clients.put("zgrid", ours);
        Map<String, List<Double>> took = new TreeMap<>();
        for (int round = -3; round < ROUNDS; round++) { // The first ones are for the compiler
            for (String name : clients.keySet()) {
                double spent = meter.cost(clients.get(name));
                if (round >= 0) took.computeIfAbsent(name, unused -> new ArrayList<>()).add(spent);
            }
        }
        List<String> fields = took.keySet().stream().map(name -> "\"" + name + "\": " + took.get(name)).toList();
        System.out.printf("{\"what\": \"%s\", \"microseconds\": {%s}}%n", what, String.join(", ", fields));
    }

    public static void main(String[] arguments) throws Exception {
        RedisClient redis = RedisClient.create("redis://127.0.0.1:" + arguments[1]);
        int port = Integer.parseInt(arguments[1]);
        Map<String, Jedis> connections = new ConcurrentHashMap<>(); // Each thread has its own key and connection.
        Function<String, Jedis> jedis = key -> connections.computeIfAbsent(key, unused -> new Jedis("127.0.0.1", port));
        try (Grid grid = Grid.connect(arguments[0]); StatefulRedisConnection<String, byte[]> store =
            redis.connect(RedisCodec.of(StringCodec.UTF8, ByteArrayCodec.INSTANCE))) {
            GridMap<String, byte[]> entries = grid.map("bench");
            AsyncMap<String, byte[]> futures = entries.async();
            Consumer<String> jedisGet = key -> jedis.apply(key).get(key.getBytes());
            compare("CPU per GET", Clients::cpuCost, threads(1, entries::get), Map.of("Jedis", threads(1, jedisGet)));
            for (int tasks : new int[] {1, 50}) {
                String name = tasks == 1 ? "one %s at a time" : tasks + " tasks, %s";
                compare(name.formatted("PUT"), threads(tasks, key -> entries.set(key, VALUE)),
                    Map.of("Lettuce", threads(tasks, key -> store.sync().set(key, VALUE)),
                        "Jedis", threads(tasks, key -> jedis.apply(key).set(key.getBytes(), VALUE))));
                compare(name.formatted("GET"), threads(tasks, entries::get),
                    Map.of("Lettuce", threads(tasks, key -> store.sync().get(key)), "Jedis", threads(tasks, jedisGet)));
            }
            compare("50 futures, PUT", futures(50, key -> futures.set(key, VALUE)),
                Map.of("Lettuce", futures(50, key -> store.async().set(key, VALUE))));
            compare("50 futures, GET", futures(50, futures::get),
                Map.of("Lettuce", futures(50, key -> store.async().get(key))));
        }
        connections.values().forEach(Jedis::close);
        redis.shutdown();
        System.exit(0);
    }
}
