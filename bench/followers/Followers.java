//  SPDX-License-Identifier: MPL-2.0
import com.sun.management.OperatingSystemMXBean;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import zgrid.Codec;
import zgrid.FollowBuilder;
import zgrid.FollowOptions;
import zgrid.FollowedTable;
import zgrid.Grid;
import zgrid.GridMap;
import zgrid.OwnedTable;

/** The workloads of ../registry/followers for the Java client, with the same options and output. */
final class Followers {
    private static final String PREFIX = "row/";
    private static final int VALUE_SIZE = 100;
    private static final Duration TTL = Duration.ofSeconds(10);
    private static final Duration PATIENCE = Duration.ofMinutes(5);

    private final Map<String, String> options = new HashMap<>(Map.of("map", "rows", "rows", "10", "repeats", "1",
        "followers", "1", "tasks", "1", "warmups", "0", "pause", "0"));
    private final Deque<Grid> grids = new ArrayDeque<>();
    private final Semaphore changed = new Semaphore(0);

    public static void main(String[] words) throws InterruptedException {
        Followers program = new Followers();
        for (String word : words) program.options.put(word.substring(1, word.indexOf('=')), word.split("=")[1]);
        CompletableFuture.delayedExecutor(PATIENCE.toSeconds(), TimeUnit.SECONDS).execute(() -> {
            System.err.println("the workload has not finished after " + PATIENCE.toSeconds() + " s");
            System.exit(1);
        });
        System.out.println(program.run().entrySet().stream().map(one -> '"' + one.getKey() + "\": " + one.getValue())
            .collect(Collectors.joining(", ", "{", "}")));
        program.grids.forEach(Grid::close);
    }

    private Map<String, Double> run() throws InterruptedException {
        return switch (options.get("workload")) {
            case "small" -> small(makeRows());
            case "delay" -> delay(makeRows());
            case "changes" -> changes(makeRows());
            case "bulk" -> bulk(makeRows());
            case "snapshot" -> snapshot();
            case "owned" -> owned(makeRows());
            default -> throw new IllegalArgumentException("unknown workload " + options.get("workload"));
        };
    }

    private int option(String name) {
        return Integer.parseInt(options.get(name).replace("ms", ""));
    }

    private GridMap<String, String> connect(int number) {
        String[] addresses = options.get("servers").split(",");
        grids.push(Grid.connect("zgrid://" + addresses[number % addresses.length]));
        return grids.peek().map(options.get("map"), Codec.TEXT).withTimeout(PATIENCE);
    }

    private GridMap<String, String> connectUsed(int number) {
        GridMap<String, String> map = connect(number);
        map.containsKey(PREFIX);
        return map;
    }

    private FollowedTable<String, String> follow(GridMap<String, String> map, Consumer<String> onCommit)
            throws InterruptedException {
        FollowBuilder<String, String> builder = map.follow().prefix(PREFIX)
            .options(new FollowOptions().maxEntries(option("rows")));
        if (onCommit != null) builder.onCommit(commit -> onCommit.accept(commit.get(0).key()));
        if ("owned".equals(options.get("workload"))) builder.rows();
        FollowedTable<String, String> table = builder.open();
        table.awaitSynced(PATIENCE);
        return table;
    }

    private List<FollowedTable<String, String>> followAll(Consumer<String> onCommit) throws InterruptedException {
        List<FollowedTable<String, String>> tables = new ArrayList<>();
        while (tables.size() < option("followers")) tables.add(follow(connect(tables.size() + 1), onCommit));
        return tables;
    }

    private void until(BooleanSupplier condition) throws InterruptedException {
        for (changed.drainPermits(); !condition.getAsBoolean(); changed.drainPermits()) changed.acquire();
    }

    private static String padded(int number, int size) {
        String digits = Integer.toString(number);
        return "0".repeat(size - digits.length()) + digits;
    }

    private Map<String, String> makeRows() {
        Map<String, String> rows = new HashMap<>();
        for (int number = option("rows") - 1; number >= 0; number--)
            rows.put(PREFIX + padded(number, 12), padded(number, VALUE_SIZE));
        return rows;
    }

    private static void verify(Map<String, String> found, Map<String, String> wanted) {
        if (!wanted.equals(found))
            throw new IllegalStateException("a reader's " + found.size() + " rows differ from the " + wanted.size()
                + " that it should have");
    }

    private static double now() {
        return System.nanoTime() / 1e9;
    }

    private static double cpuSeconds() {
        return ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class).getProcessCpuTime() / 1e9;
    }

    private static double memory() {
        System.gc();
        return ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
    }

    private static double median(List<Double> samples) {
        return samples.stream().sorted().toList().get(samples.size() / 2);
    }

    private Map<String, Double> small(Map<String, String> rows) throws InterruptedException {
        GridMap<String, String> reader = connect(0);
        reader.putAll(rows);
        List<Double> listing = new ArrayList<>();
        List<Double> following = new ArrayList<>();
        while (listing.size() < option("repeats")) {
            Map<String, String> found = new HashMap<>();
            double began = now();
            reader.forEach(found::put);
            listing.add(now() - began);
            verify(found, rows);
        }
        while (following.size() < option("repeats")) {
            double began = now();
            Map<String, String> table = follow(connect(following.size()), null);
            following.add(now() - began);
            verify(table, rows);
            grids.pop().close();
        }
        return Map.of("list", median(listing), "follow", median(following));
    }

    private Map<String, Double> delay(Map<String, String> rows) throws InterruptedException {
        Map<String, Integer> told = new ConcurrentHashMap<>();
        BlockingQueue<Double> arrived = new LinkedBlockingQueue<>();
        int followers = option("followers");
        List<FollowedTable<String, String>> tables = followAll(key -> {
            if (told.merge(key, 1, Integer::sum) == followers) arrived.add(now());
        });
        GridMap<String, String> writer = connectUsed(0);
        List<Double> samples = new ArrayList<>();
        for (Map.Entry<String, String> row : rows.entrySet()) {
            Thread.sleep(option("pause"));
            double began = now();
            writer.set(row.getKey(), row.getValue());
            samples.add(arrived.take() - began);
        }
        tables.forEach(table -> verify(table, rows));
        return Map.of("delay", median(samples));
    }

    private Map<String, Double> changes(Map<String, String> rows) throws InterruptedException {
        List<FollowedTable<String, String>> tables = followAll(key -> changed.release());
        GridMap<String, String> writer = connectUsed(0);
        Semaphore idleTasks = new Semaphore(option("tasks"));
        List<CompletableFuture<Void>> writes = new ArrayList<>();
        double began = now();
        for (Map.Entry<String, String> row : rows.entrySet()) {
            idleTasks.acquire();
            writes.add(writer.async().set(row.getKey(), row.getValue())
                .whenComplete((done, fault) -> idleTasks.release()));
        }
        writes.forEach(CompletableFuture::join);
        until(() -> tables.stream().allMatch(table -> table.size() == rows.size()));
        double seconds = now() - began;
        tables.forEach(table -> verify(table, rows));
        return Map.of("rate", rows.size() / seconds);
    }

    private Map<String, Double> bulk(Map<String, String> rows) throws InterruptedException {
        GridMap<String, String> writer = connectUsed(0);
        GridMap<String, String> reader = connectUsed(1);
        double began = now();
        writer.putAll(rows);
        double stored = now();
        Map<String, String> table = follow(reader, null);
        double synced = now();
        verify(table, rows);
        return Map.of("store", stored - began, "follow", synced - stored);
    }

    private Map<String, Double> snapshot() throws InterruptedException {
        GridMap<String, String> reader = connectUsed(1);
        for (int round = 0; round < option("warmups"); round++) follow(reader, null).close();
        double before = memory();
        double began = cpuSeconds();
        Map<String, String> table = follow(reader, null);
        double cpu = cpuSeconds() - began;
        double withTable = memory();
        Map<String, String> rows = makeRows();
        double withMap = memory();
        verify(table, rows);
        return Map.of("cpu", cpu / rows.size(), "memory", (withTable - before) / rows.size(),
            "map", (withMap - withTable) / rows.size());
    }

    private Map<String, Double> owned(Map<String, String> rows) throws InterruptedException {
        String name = PREFIX + "owner";
        GridMap<String, String> map = connectUsed(0);
        FollowedTable<String, String> table = followAll(key -> changed.release()).get(0);
        double began = now();
        OwnedTable<String, String> owner = map.own(name, TTL);
        owner.awaitUp(PATIENCE);
        owner.load(rows).join();
        until(() -> table.rows(name) != null && table.rows(name).size() == rows.size());
        double owning = now() - began;
        verify(table.rows(name), rows);
        began = now();
        owner.close();
        until(() -> table.hashes().isEmpty());
        return Map.of("own", owning, "release", now() - began);
    }
}
