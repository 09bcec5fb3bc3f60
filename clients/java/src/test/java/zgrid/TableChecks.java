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
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;

/** The checks of whole commits, claims, owned tables and followed rows that {@link Lifecycle} runs. */
final class TableChecks {
    static final List<Lifecycle.Check> ALL = List.of(TableChecks::sync, TableChecks::syncWithBacklog,
        TableChecks::wholeCommits, TableChecks::claims, TableChecks::claimAfterLapse, TableChecks::ownedRows,
        TableChecks::sizes, TableChecks::lostReplies, TableChecks::dismissal, TableChecks::followedRows,
        TableChecks::loadAndRestart, TableChecks::fullServer, TableChecks::lowValueLimit);
    private static final Duration SECOND = Duration.ofSeconds(1);

    private TableChecks() {
    }

    static Map<String, String> numbered(int count) {
        Map<String, String> rows = new HashMap<>();
        for (int number = 0; number < count; number++) rows.put("row" + number, "v" + number);
        return rows;
    }

    private static KeepOptions ifFree() {
        return new KeepOptions().ifFree();
    }

    private static Set<String> next(BlockingQueue<List<TableChange<String, String>>> commits) throws Exception {
        return Set.copyOf(commits.poll(PATIENCE.toSeconds(), TimeUnit.SECONDS).stream().map(String::valueOf).toList());
    }

    private static void sync(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("sync");
        CompletableFuture<FollowedTable<String, String>> opened = new CompletableFuture<>();
        CompletableFuture<Exception> inCallback = new CompletableFuture<>();
        FollowedTable<String, String> table = map.follow().onCommit(changes ->
            inCallback.complete(fails(IllegalStateException.class, () -> opened.join().sync(PATIENCE)))).open();
        opened.complete(table);
        for (int round = 0; round < 100; round++) {
            map.set("key" + round % 7, "v" + round);
            check(table.sync(PATIENCE), "sync timed out");
            same("v" + round, table.get("key" + round % 7));
        }
        result(inCallback);
        table.close();
        fails(ZgridException.Closed.class, () -> table.sync(PATIENCE));
    }

    /** The callback rewrites whatever it gets, so the table's backlog never fits into one reply. */
    private static void syncWithBacklog(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("backlog");
        String padding = "x".repeat(1000);
        try (FollowedTable<String, String> table = map.follow().onCommit(changes -> grid.commit(changes.stream()
            .map(change -> map.thenSet(change.key(), padding + change.version())).toArray(Step[]::new))).open()) {
            check(table.sync(PATIENCE), "sync timed out");
            for (char tag : "abcdefgh".toCharArray())
                grid.commit(IntStream.range(0, 500).mapToObj(number -> map.thenSet("{" + tag + "}" + number, padding))
                    .toArray(Step[]::new));
            check(table.sync(PATIENCE), "sync did not return with a constant backlog");
            same(4000, table.size());
        }
    }

    private static long total(Map<String, Object> accounts) {
        return accounts.values().stream().mapToLong(balance -> (Long) balance).sum();
    }

    private static void wholeCommits(Grid grid) throws Exception {
        GridMap<String, Object> bank = grid.map("whole commits", Codec.JSON);
        for (int account = 0; account < 8; account++) bank.set("account" + account, 100);
        Set<Long> totals = ConcurrentHashMap.newKeySet();
        CompletableFuture<FollowedTable<String, Object>> opened = new CompletableFuture<>();
        FollowedTable<String, Object> table = bank.follow().onChange(change -> totals.add(total(opened.join())))
            .onCommit(changes -> totals.add(total(opened.join()))).open();
        opened.complete(table);
        check(table.sync(PATIENCE), "sync timed out");
        TableCopy<String, Object> first = table.copy();
        AtomicBoolean done = new AtomicBoolean();
        AtomicInteger transfers = new AtomicInteger();
        CompletableFuture<Void> writer = CompletableFuture.runAsync(() -> {
            for (int turn = 0; !done.get(); turn = transfers.incrementAndGet())
                grid.commit(bank.thenAdd("account" + turn % 8, -turn), bank.thenAdd("account" + (turn + 3) % 8, turn));
        });
        try {
            while (transfers.get() < 300 && !writer.isDone()) {
                totals.add(total(table));
                check(table.sync(PATIENCE), "sync did not return under constant writes");
            }
        } finally {
            done.set(true);
        }
        result(writer);
        check(table.sync(PATIENCE), "sync timed out");
        same(List.of(Set.of(800L), Map.copyOf(bank), Set.of(100L)),
            List.of(totals, table.copy(), Set.copyOf(first.values())));
    }

    private static void claims(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("claims");
        List<String> names = IntStream.range(0, 8).mapToObj(rank -> "rank/" + rank).toList();
        List<CompletableFuture<KeptEntry<String>>> workers = new ArrayList<>();
        for (int worker = 0; worker < 8; worker++) workers.add(grid.workers.start(() -> {
            try {
                return map.claim(names, "here", HOUR, PATIENCE);
            } catch (InterruptedException stop) {
                throw new AssertionError(stop);
            }
        }));
        Map<Object, KeptEntry<String>> held = new HashMap<>();
        for (CompletableFuture<KeptEntry<String>> worker : workers) held.put(result(worker).key(), result(worker));
        same(Set.copyOf(names), held.keySet());
        fails(ZgridException.NameTaken.class, () -> map.claim(names, "late", HOUR));
        fails(IllegalArgumentException.class, () -> map.claim(List.of(), "none", HOUR));

        KeptEntry<String> loser = map.keep("rank/3", "late", ifFree());
        fails(ZgridException.NameTaken.class, () -> loser.awaitUp(PATIENCE));
        fails(ZgridException.NameTaken.class, () -> map.own("rank/3", ifFree()).awaitUp(PATIENCE));
        fails(ZgridException.Fenced.class, loser::fence);
        same(List.of(KeptEntry.State.FAILED, 0L, "here"), List.of(loser.state(), loser.token(), map.get("rank/3")));

        KeptEntry<String> former = held.get("rank/3");
        TransactionOptions fenced = new TransactionOptions().fence(former.fence());
        check(grid.commit(fenced, map.thenSet("work", "1")), "the fence does not hold");
        former.close();
        KeptEntry<String> successor = map.claim(names, "next", HOUR);
        same("rank/3", successor.key());
        check(successor.token() > former.token(), "the token has not grown");
        fails(ZgridException.Fenced.class, () -> grid.commit(fenced, map.thenSet("work", "2")));
    }

    private static void claimAfterLapse(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("lapsed claim");
        KeptEntry<String> entry = map.claim(List.of("a"), "1", SECOND);
        long token = entry.token();
        map.clear();
        eventually(() -> entry.token() > token);
        same("1", map.get("a"));
        server("pause");
        try {
            fails(ZgridException.Timeout.class, () -> map.claim(List.of("b"), "1", SECOND, Lifecycle.BRIEFLY));
        } finally {
            server("resume");
        }
        eventually(() -> grid.holdings.kept.size() == 1 && !map.containsKey("b"));
    }

    private static void ownedRows(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("owned rows");
        GridHash<String, String> hash = map.hash("w");
        OwnedTable<String, String> mine = map.own("w", HOUR);
        check(mine.awaitUp(PATIENCE) && map.containsKey("w"), "a table without rows must hold its name");
        result(mine.update(Map.of("a", "1", "b", "2", "c", "3", "d", "4")));
        result(mine.update(Map.of("e", "5", "a", "0"), List.of("a", "missing")));
        same(List.of("2", "3"), List.of(mine.put("b", "6"), mine.remove("c")));
        mine.values().removeIf("4"::equals);
        mine.replaceAll((field, value) -> value + "!");
        check(mine.awaitUp(PATIENCE), "the rows were not stored");
        same(Map.of("b", "6!", "e", "5!"), mine);
        same(mine, hash.getAll(List.of("a", "b", "c", "d", "e")));
        fails(ZgridException.Refused.class, () -> hash.set("f", "7"));
        check(grid.commit(new TransactionOptions().fence(mine.fence()), map.thenSet("x", "1")), "the fence fails");
        mine.clear();
        result(mine.update(Map.of("g", "8")));
        same(List.of(1L, "8"), List.of(hash.size(), hash.get("g")));
        mine.close();
        check(!map.containsKey("w"), "the table has outlived its owner");
        fails(ZgridException.Closed.class, () -> mine.put("h", "9"));
    }

    private static void sizes(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("table sizes");
        OwnedTable<String, String> mine = map.own("w");
        String half = "x".repeat(4 << 20);
        for (Callable<?> call : List.<Callable<?>>of(() -> mine.update(numbered(10_001)),
            () -> mine.update(Map.of("a", half, "b", half)), () -> mine.load(Map.of("a", half + half)))) {
            ZgridException fault = fails(ZgridException.Refused.class, call);
            check(fault.status == Status.TOOBIG && fault.getMessage().contains("load"), fault.getMessage());
        }
        fails(ZgridException.CodecError.class, () -> mine.update(Map.of("a", "1", "b", "\ud800")));
        same(0, mine.size());
        result(mine.update(numbered(10_000)));
        result(mine.load(Map.of("a", half, "b", half, "c", half)));
        same(10_003L, map.hash("w").size());
        OwnedTable<String, String> misnamed = map.own("k".repeat(1 << 17), numbered(3), new KeepOptions());
        fails(ZgridException.Refused.class, () -> misnamed.awaitUp(PATIENCE));
        same(3, misnamed.size());
    }

    /** Every other write is executed, but its reply is lost. That includes the first, which claims the name. */
    private static void lostReplies(Grid grid) throws Exception {
        AtomicInteger replies = new AtomicInteger();
        grid.sockets.machine.onDone = request -> {
            if (Set.of("OWN", "KEEP").contains(request.record[0]) && replies.getAndIncrement() % 2 == 0)
                request.status = Status.MAYBE;
        };
        GridMap<String, String> map = grid.map("lost replies");
        same("first", map.claim(List.of("first", "second"), "1", HOUR).key());
        OwnedTable<String, String> mine = map.own("w", numbered(2500), ifFree());
        mine.put("brief", "1");
        check(mine.awaitUp(PATIENCE), "the rows were not stored");
        mine.remove("brief");
        result(mine.update(Map.of("row0", "new"), List.of("row1")));
        same(2499L, map.hash("w").size());
        same(mine, map.hash("w").getAll(mine.keySet()));
    }

    private static void limitBytes(Grid grid, String map, long bytes) {
        Object[] words = {"map", map, "max_bytes", Long.toString(bytes)};
        same(Status.OK, grid.request("ADMIN", "", null, words, null).status());
    }

    /** New rows wait for room, and removals pass them. */
    private static void fullServer(Grid grid) throws Exception {
        GridHash<String, String> hash = grid.map("full-table", Codec.TEXT).hash("w");
        OwnedTable<String, String> mine = grid.map("full-table", Codec.TEXT).own("w", numbered(10), new KeepOptions());
        check(mine.awaitUp(PATIENCE), "the table was not stored");
        limitBytes(grid, "full-table", 1);
        eventually(() -> grid.request("PUT", "full-table", Wire.latin("{w}probe"), new byte[1000], null).status()
            == Status.NOMEM);
        mine.put("new", "x".repeat(1000));
        eventually(() -> mine.error() instanceof ZgridException.Full);
        mine.remove("row0");
        eventually(() -> hash.size() == 9);
        CompletableFuture<Void> swapped = mine.update(Map.of("other", "1"), List.of("row1"));
        result(mine.update(Map.of(), List.of("row2", "row3")));
        same(List.of(7L, false), List.of(hash.size(), swapped.isDone()));
        mine.clear();
        CompletableFuture<Void> stored = mine.update(Map.of("last", "x".repeat(1000)));
        eventually(() -> hash.size() == 0);
        check(mine.state() == KeptEntry.State.UP && !stored.isDone(), "the table must stay up, and the rows pending");
        limitBytes(grid, "full-table", 0);
        result(stored);
        check(mine.awaitUp(PATIENCE), "the rows were not stored");
        same(List.of(1L, true), List.of(hash.size(), hash.containsKey("last")));
        eventually(() -> mine.error() == null);
    }

    /** Replies are changed to those of a server whose limits.value_max is very low. */
    private static void lowValueLimit(Grid grid) throws Exception {
        grid.sockets.machine.onDone = request -> {
            if ("OWN".equals(request.record[0]) && request.data.length > 2000) request.status = Status.TOOBIG;
        };
        GridMap<String, String> map = grid.map("low limit");
        OwnedTable<String, String> mine = map.own("w", numbered(1000), new KeepOptions());
        check(mine.awaitUp(PATIENCE), "the rows were not sent in smaller requests");
        Future<Void> stored = mine.update(Map.of("row0", "x".repeat(3000), "small", "1"));
        Throwable cause = fails(ExecutionException.class, () -> result(stored)).getCause();
        check(mine.awaitUp(PATIENCE), "the other row was not stored");
        same(List.of(Status.TOOBIG, cause), List.of(((ZgridException) cause).status, mine.error()));
        same(List.of(false, 1000L), List.of(mine.containsKey("row0"), map.hash("w").size()));
        same(mine, map.hash("w").getAll(mine.keySet()));
    }

    private static void dismissal(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("dismissal");
        OwnedTable<String, String> older = map.own("w", Map.of("a", "1"), new KeepOptions().ttl(SECOND));
        check(older.awaitUp(PATIENCE), "the table was not stored");
        OwnedTable<String, String> newer = map.own("w", HOUR);
        result(newer.update(Map.of("b", "2")));
        eventually(() -> older.state() == KeptEntry.State.REPLACED);
        fails(ZgridException.Replaced.class, () -> older.put("c", "3"));
        older.close();
        same(Map.of("b", "2"), map.hash("w").getAll(List.of("a", "b", "c")));
        map.delete("w");
        fails(ZgridException.Replaced.class, () -> {
            newer.put("d", "4");
            return newer.awaitUp(PATIENCE);
        });
        check(!map.containsKey("w"), "a dismissed owner has come back");
    }

    private static void followedRows(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("followed rows");
        map.set("plain", "1");
        map.hash("config").set("port", "80");
        BlockingQueue<List<TableChange<String, String>>> commits = new LinkedBlockingQueue<>();
        FollowedTable<String, String> table = map.follow().rows().onCommit(commits::add).open();
        same(Set.of("PUT plain=1", "COLLECTION config", "PUT config[port]=80"), next(commits));
        OwnedTable<String, String> mine = map.own("w");
        same(Set.of("COLLECTION w"), next(commits));
        mine.update(Map.of("a", "1", "b", "2"));
        same(Set.of("PUT w[a]=1", "PUT w[b]=2"), next(commits));
        mine.update(Map.of("b", "2", "c", "3"), List.of("a"));
        same(Set.of("DELETE w[a]", "PUT w[c]=3"), next(commits));
        same(Map.of("plain", "1"), table);
        same(Map.of("config", Map.of("port", "80"), "w", mine), table.hashes());
        check(table.rows("w").isOwned() && !table.rows("config").isOwned(), "the flag owned is wrong");
        mine.close();
        same(Set.of("DELETE w"), next(commits));
        same(null, table.rows("w"));
    }

    /** A restart without persistence loses the table, and its owner loads it again. */
    private static void loadAndRestart(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("reloaded");
        FollowedTable<String, String> table =
            map.follow().rows().options(new FollowOptions().maxEntries(1)).open();
        OwnedTable<String, String> mine = map.own("w", HOUR);
        result(mine.load(numbered(30_000)));
        check(table.sync(PATIENCE) && !table.rows("w").isLoading(), "the load has not arrived");
        check(mine.equals(table.rows("w")), "the rows differ");
        server("restart");
        result(mine.update(Map.of("later", "1"), List.of("row0")));
        check(mine.awaitUp(PATIENCE) && table.sync(PATIENCE), "the table was not restored");
        check(mine.size() == 30_000 && mine.equals(table.rows("w")), "the restored rows differ");
    }
}
