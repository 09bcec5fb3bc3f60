//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import static zgrid.CasesTest.check;
import static zgrid.Features.result;
import static zgrid.Lifecycle.HOUR;
import static zgrid.Lifecycle.PATIENCE;
import static zgrid.Lifecycle.eventually;
import static zgrid.Lifecycle.server;
import static zgrid.Server.fails;
import static zgrid.Server.same;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** The checks of kept entries and followed tables that {@link Lifecycle} runs. */
final class RegistryChecks {
    static final List<Lifecycle.Check> ALL = List.of(RegistryChecks::ownership, RegistryChecks::badInput,
        RegistryChecks::closingTheClient, RegistryChecks::differences, RegistryChecks::undecodableValues,
        RegistryChecks::limits, RegistryChecks::outage, RegistryChecks::newSnapshot);
    private static final Duration SECOND = Duration.ofSeconds(1);

    private RegistryChecks() {
    }

    private static <T> T next(BlockingQueue<T> queue) throws InterruptedException {
        return queue.poll(PATIENCE.toSeconds(), TimeUnit.SECONDS);
    }

    private static <V> Consumer<Change<String, V>> into(BlockingQueue<String> events) {
        return change -> events.add(change.kind() + " " + change.key() + " " + change.value());
    }

    private static void ownership(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("owners");
        KeptEntry<String> older = map.keep("a", "1", SECOND);
        check(older.awaitUp(PATIENCE), "the entry was not stored");
        result(older.set("2"));
        same("2", map.get("a"));
        try (KeptEntry<String> newer = map.keep("a", "3")) {
            check(newer.awaitUp(PATIENCE), "the newer entry was not stored");
            eventually(() -> older.state() == KeptEntry.State.REPLACED);
            fails(ZgridException.Replaced.class, () -> older.set("4"));
            older.close();
            same("3", map.get("a"));
        }
        same(null, map.get("a"));
        map.keep("closed at once", "1", HOUR).close();
        same(0, map.size());
    }

    private static void badInput(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("rejected");
        fails(IllegalArgumentException.class, () -> map.keep("a", "1", Duration.ofMillis(99)));
        fails(IllegalArgumentException.class, () -> map.keep("a", "1", HOUR.plusMillis(1)));
        fails(IllegalArgumentException.class, () -> map.withFence(1).keep("a", "1"));
        fails(ZgridException.CodecError.class, () -> map.keep("a", "\ud800"));
        fails(IllegalArgumentException.class, () -> new FollowOptions().maxEntries(0));
        fails(ZgridException.Refused.class, () -> map.keep("k".repeat(1 << 17), "1").awaitUp(PATIENCE));
        try (KeptEntry<byte[]> entry = grid.map("rejected", Codec.BYTES).keep("a", new byte[] {'1'})) {
            check(entry.awaitUp(PATIENCE), "the entry was not stored");
            Throwable cause = fails(ExecutionException.class, () -> result(entry.set(new byte[65 << 20]))).getCause();
            same(Status.TOOBIG, ((ZgridException) cause).status);
            same(List.of(KeptEntry.State.UP, "1", cause), List.of(entry.state(), map.get("a"), entry.error()));
        }
    }

    private static void closingTheClient(Grid grid) throws Exception {
        FollowedTable<String, String> table;
        try (Grid owner = Lifecycle.connect()) {
            GridMap<String, String> map = owner.map("many");
            table = map.follow(null);
            for (int key = 0; key < 1000; key++) map.keep("k" + key, "1", HOUR);
            eventually(() -> table.size() == 1000);
        }
        same(0, grid.map("many").size());
        eventually(() -> table.state() == FollowedTable.State.CLOSED);
    }

    private static void differences(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("differences");
        map.putAll(Map.of("w/a", "1", "other", "1"));
        BlockingQueue<String> events = new LinkedBlockingQueue<>();
        Consumer<Change<String, String>> throwing = change -> {
            Thread.currentThread().setUncaughtExceptionHandler((thread, fault) -> { });
            throw new IllegalStateException("a callback may throw");
        };
        try (FollowedTable<String, String> table =
            map.follow("w/", RegistryChecks.<String>into(events).andThen(throwing))) {
            check(table.awaitSynced(PATIENCE), "the table did not sync");
            same(Map.of("w/a", "1"), Map.copyOf(table));
            same(List.of("1"), table.values().stream().toList());
            fails(UnsupportedOperationException.class, () -> table.remove("w/a"));
            map.set("w/a", "1");
            map.set("w/a", "2");
            map.delete("w/a");
            for (String event : List.of("PUT w/a 1", "PUT w/a 2", "DELETE w/a null")) same(event, next(events));
        }
    }

    private static void undecodableValues(Grid grid) throws Exception {
        GridMap<String, String> text = grid.map("undecodable");
        GridMap<String, Object> json = grid.map("undecodable", Codec.JSON);
        json.set("host", "alpha");
        BlockingQueue<ZgridException> errors = new LinkedBlockingQueue<>();
        try (Watch<String, Object> watch = json.watch().open();
            FollowedTable<String, Object> table =
                json.follow("", change -> { }, new FollowOptions().onError(errors::add))) {
            check(table.awaitSynced(PATIENCE), "the table did not sync");
            text.set("host", "beta");
            same("host", fails(ZgridException.CodecError.class, () -> watch.poll(PATIENCE)).key());
            same("host", ((ZgridException.CodecError) next(errors)).key());
            text.queue("jobs").push("1");
            same("jobs", ((ZgridException.CodecError) next(errors)).key());
            same(0, table.size());
            json.set("host", "gamma");
            eventually(() -> "gamma".equals(table.get("host")));
        }
    }

    private static void limits(Grid grid) {
        GridMap<String, String> map = grid.map("limits");
        map.putAll(Map.of("a", "1", "b", "2"));
        for (FollowOptions options : List.of(new FollowOptions().maxEntries(1), new FollowOptions().maxBytes(3))) {
            try (FollowedTable<String, String> table = map.follow(null, change -> { }, options.onError(fault -> { }))) {
                fails(ZgridException.TableTooLarge.class, () -> table.awaitSynced(PATIENCE));
            }
        }
    }

    private static void outage(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("registry outage");
        KeptEntry<String> entry = map.keep("a", "1", SECOND);
        FollowedTable<String, String> table = map.follow(null);
        eventually(() -> entry.state() == KeptEntry.State.UP && !table.isStale() && table.containsKey("a"));
        server("pause");
        try (Grid late = Grid.connect(Lifecycle.url + PATIENCE.toSeconds(), new ConnectOptions().lazy())) {
            KeptEntry<String> lateEntry = late.map("registry outage", Codec.TEXT).keep("b", "2");
            FollowedTable<String, String> lateTable = late.map("registry outage", Codec.TEXT).follow(null);
            try {
                eventually(() -> entry.state() == KeptEntry.State.DOWN && table.isStale());
                same("1", table.get("a"));
                check(!lateEntry.awaitUp(Duration.ZERO) && !lateTable.awaitSynced(Duration.ZERO), "it cannot be up");
                entry.set("3");
            } finally {
                server("resume");
            }
            check(entry.awaitUp(PATIENCE) && table.awaitSynced(PATIENCE), "they did not recover");
            eventually(() -> Map.of("a", "3", "b", "2").equals(lateTable) && table.equals(lateTable));
        }
    }

    /** A restart without persistence loses the kept entry and invalidates the cursor. */
    private static void newSnapshot(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("restarted");
        map.putAll(Map.of("same", "1", "changed", "1", "gone", "1"));
        KeptEntry<String> entry = grid.map("restored", Codec.TEXT).keep("a", "1", SECOND);
        result(entry.set("2"));
        BlockingQueue<String> events = new LinkedBlockingQueue<>();
        Semaphore gate = new Semaphore(3);
        FollowedTable<String, String> table =
            map.follow(null, RegistryChecks.<String>into(events).andThen(change -> gate.acquireUninterruptibly()));
        check(table.awaitSynced(PATIENCE), "the table did not sync");
        events.clear();
        map.set("gone", "2"); // Its callback holds the table back until the new contents are complete
        same("PUT gone 2", next(events));
        server("restart");
        eventually(() -> "2".equals(grid.map("restored").get("a")));
        map.putAll(Map.of("same", "1", "changed", "2"));
        gate.release(100);
        same(Set.of("DELETE gone null", "PUT changed 2"), Set.of(next(events), next(events)));
        map.set("last", "1");
        same("PUT last 1", next(events));
        same(Map.of("same", "1", "changed", "2", "last", "1"), Map.copyOf(table));
    }
}
