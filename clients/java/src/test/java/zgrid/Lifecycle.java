//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import static zgrid.CasesTest.check;
import static zgrid.Features.calling;
import static zgrid.Features.result;
import static zgrid.Server.fails;
import static zgrid.Server.same;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import java.util.function.Function;

/**
 * What a service needs from start to shutdown. Usage: Lifecycle ENDPOINT. check_client_java.py carries
 * out the lines "pause", "resume", "restart" and "become NAME" on the server, and answers each with a line.
 */
final class Lifecycle {
    static final Duration HOUR = Duration.ofHours(1);
    static final Duration PATIENCE = Duration.ofSeconds(20);
    static final Duration BRIEFLY = Duration.ofMillis(100);
    private static final Scanner INPUT = new Scanner(System.in);
    static String url;

    private Lifecycle() {
    }

    interface Check {
        void run(Grid grid) throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        url = arguments[0].replace("tcp:", "zgrid:") + "/?codec=text&timeout=";
        List<Check> checks = new ArrayList<>(List.of(Lifecycle::hashesAndLists, Lifecycle::sets,
            Lifecycle::ordering, Lifecycle::sharedLoads, Lifecycle::closing));
        checks.addAll(List.of(Lifecycle::example, Lifecycle::retries, Lifecycle::acknowledging,
            Lifecycle::unseenJobs, Lifecycle::collectionOptions, Lifecycle::deleteDuringLoad, Lifecycle::cursors,
            Lifecycle::outage, Lifecycle::restart));
        checks.addAll(TransactionChecks.ALL);
        checks.addAll(JobChecks.ALL);
        checks.addAll(ConnectionChecks.ALL);
        checks.addAll(RegistryChecks.ALL);
        checks.addAll(TableLogicChecks.ALL);
        checks.addAll(TableChecks.ALL);
        checks.addAll(BackgroundChecks.ALL);
        checks.addAll(BulkChecks.ALL);
        int failed = 0;
        for (Check one : checks) {
            try (Grid grid = connect()) {
                one.run(grid);
            } catch (Exception | AssertionError fault) {
                failed++;
                fault.printStackTrace(System.out);
            }
        }
        System.out.printf("lifecycle: %d passed, %d failed%n", checks.size() - failed, failed);
        System.exit(failed > 0 ? 1 : 0);
    }

    static Grid connect() {
        return Grid.connect(url + PATIENCE.toSeconds());
    }

    static void server(String action) {
        System.out.println(action);
        INPUT.nextLine();
    }

    static void eventually(Callable<Boolean> condition) throws Exception {
        for (long end = Sockets.now() + 3 * PATIENCE.toMillis(); !condition.call(); Thread.sleep(20))
            check(Sockets.now() < end, "the condition never became true");
    }

    private static Throwable failure(Future<?> future) {
        return fails(ExecutionException.class, () -> result(future)).getCause();
    }

    static void promptly(Runnable action) {
        long begin = Sockets.now();
        action.run();
        check(Sockets.now() - begin < PATIENCE.toMillis() / 2, "the call waited for the client's timeout");
    }

    private static void example(Grid grid) {
        Function<Transaction, Void> place = tx -> {
            tx.map("orders").set("17", "a book");
            tx.queue("emails").push("17");
            return null;
        };
        TransactionOptions stale;
        try (Leadership former = grid.election("shop")) {
            stale = new TransactionOptions().fence(former.token());
        }
        try (Leadership leader = grid.election("shop")) {
            grid.transact(new TransactionOptions().fence(leader.token()), place);
        }
        fails(ZgridException.Fenced.class, () -> grid.transact(stale, place));
        fails(ZgridException.Fenced.class, () -> grid.commit(stale, grid.map("orders").thenDelete("17")));

        GridQueue<String> jobs = grid.queue("emails", Codec.TEXT).withMaxAttempts(5);
        jobs.push("reminder", HOUR);
        try (Job<String> job = jobs.iterator().next()) {
            same(List.of("a book", 1L), List.of(grid.map("orders").get(job.value()), job.attempts()));
            same(new QueueStats(0, 1, 1, 0), jobs.stats());
            job.release(HOUR);
        }
        same(new QueueStats(0, 0, 2, 0), jobs.stats());

        GridSortedSet<String> scores = grid.map("game", Codec.TEXT).sortedSet("scores");
        scores.add("ann", 42);
        same(List.of(new Scored<>("ann", 42)), scores.reverseRange(0, 9));
    }

    private static void retries(Grid grid) throws Exception {
        for (String name : List.of("retries", "{tag}retries", "{\u00e9")) {
            GridQueue<String> jobs = grid.queue(name, Codec.TEXT).withMaxAttempts(2);
            jobs.push("poison", BRIEFLY);
            jobs.poll(PATIENCE).release(BRIEFLY);
            try (Job<String> job = jobs.poll(PATIENCE)) {
                same(2L, job.attempts());
                fails(IllegalArgumentException.class, () -> job.release(HOUR.negated()));
            }
            same(new QueueStats(0, 0, 0, 1), jobs.stats());
            for (int round = 0; round < 3; round++) jobs.dead().poll(PATIENCE).close();
            same("poison", jobs.dead().poll(PATIENCE).value());
        }
        fails(IllegalArgumentException.class, () -> grid.queue("q").withMaxAttempts(0));
        fails(ZgridException.Refused.class, grid.queue("a}")::dead);
        same(ZgridException.Refused.class, failure(grid.queue("a}").pushAsync("x", HOUR)).getClass());
    }

    private static void acknowledging(Grid grid) throws Exception {
        GridMap<String, String> work = grid.map("work");
        work.queue("in").push("x");
        Job<String> job = work.queue("in").take();
        Function<Transaction, Void> finish = tx -> {
            tx.map(work).set("log", tx.map(work).getOrDefault("log", "") + job.value());
            tx.map(work).delete("out");
            tx.map(work).queue("out").push("dropped");
            tx.map(work).delete("out");
            tx.queue(work.queue("out")).push("kept");
            tx.ack(job);
            tx.ack(job);
            return null;
        };
        grid.transact(finish);
        fails(ZgridException.LeaseLost.class, () -> grid.transact(finish));
        fails(ZgridException.LeaseLost.class, () -> grid.commit(job.thenAck()));
        same(List.of("x", List.of("kept")), List.of(work.get("log"), work.list("out").range(0, -1)));
        grid.close();
        job.close(); // It would throw Closed if it sent anything
    }

    private static void hashesAndLists(Grid grid) {
        GridMap<String, Object> map = grid.map("typed", Codec.JSON);
        GridHash<String, Object> hash = map.hash("hash");
        same(Arrays.asList(null, true, false, 2L, 3L, 3.5, true, Map.of("a", "x"), 3L), Arrays.asList(hash.get("a"),
            hash.set("a", "x"), hash.setIfAbsent("a", "y"), hash.putAll(Map.of("n", 1, "b", 2)), hash.add("n", 2),
            hash.add("n", 0.5), hash.containsKey("n"), hash.getAll(List.of("a", "z")), hash.call("hstrlen", "a")));
        same(List.of(true, 1L, List.of("a"), List.of("x"), Map.of("a", "x"), 1L), List.of(hash.delete("n"),
            hash.deleteAll(List.of("b", "z")), hash.keys(), hash.values(), hash.toMap(), hash.size()));
        GridList<Object> list = map.list("list");
        same(List.of(1L, 2L, 5L), List.of(list.addLast("b"), list.addFirst("a"), list.addAll(List.of(1, 2, 3))));
        list.trim(0, 3);
        list.set(-1, "z");
        same(List.of(1L, -1L, true, "a", "z", 1L, List.of(1L)), List.of(list.indexOf("b"), list.indexOf(3),
            list.remove("b"), list.pollFirst(), list.pollLast(), list.get(0), list.range(0, -1)));
        fails(ZgridException.Conflict.class, calling(() -> list.set(9, "x")));
        fails(ZgridException.Refused.class, map.hash("list")::size);
        fails(ZgridException.Refused.class, () -> list.call("NONSENSE"));
        fails(IllegalArgumentException.class, () -> list.call("RPUSH", List.of()));
    }

    private static void sets(Grid grid) {
        GridSet<Object> set = grid.map("typed", Codec.JSON).setAt("set");
        same(List.of(true, 2L, true, false, true, 1L, Set.of("a"), "a", "a", List.of(), true), List.of(set.add("a"),
            set.addAll(List.of("a", 1, 2)), set.contains(1), set.containsAll(List.of(1, "1")), set.remove(1),
            set.removeAll(List.of(1, 2)), set.toSet(), set.random(), set.poll(), set.poll(2), set.isEmpty()));
        GridSortedSet<Object> board = grid.map("typed", Codec.JSON).sortedSet("board");
        double top = Double.POSITIVE_INFINITY;
        same(List.of(4L, 1.5, 1e20, 1L, 2L, 3L), List.of(board.addAll(Map.of("a", 1, "b", 2, "c", 1e20, "d", top)),
            board.increment("a", 0.5), board.score("c"), board.rank("b"), board.reverseRank("b"), board.count(2, top)));
        same(board.range(0, 1), board.rangeByScore(-top, 2));
        same(Arrays.asList(new Scored<>("a", 1.5), new Scored<>("d", top), true, 1L, null, null),
            Arrays.asList(board.pollFirst(), board.pollLast(), board.remove("c"), board.removeByScore(2, 2),
                board.pollFirst(), board.rank("a")));
        fails(ZgridException.Refused.class, () -> board.add("a", Double.NaN));
    }

    private static void collectionOptions(Grid grid) {
        GridMap<String, String> map = grid.map("typed");
        map.withTtl(HOUR).withFence(2).setAt("options").add("a");
        check(map.ttl("options").compareTo(HOUR) <= 0, "the TTL was ignored");
        fails(ZgridException.Fenced.class, () -> map.withFence(1).setAt("options").add("b"));
        fails(ZgridException.Fenced.class, map.withFence(1).setAt("options")::size);
    }

    private static void ordering(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("ordering");
        List<Future<String>> previous = new ArrayList<>();
        for (int round = 0; round < 200; round++) {
            grid.commitAsync(map.thenSet("k", "t" + round), map.thenSet("other", ""));
            previous.add(map.async().put("k", "put"));
        }
        for (int round = 0; round < 200; round++) same("t" + round, result(previous.get(round)));
    }

    private static void sharedLoads(Grid grid) throws Exception {
        GridMap<String, String> cache = grid.map("loads");
        for (String slow : List.of("fails", "works")) {
            CompletableFuture<Void> started = new CompletableFuture<>();
            CompletableFuture<Void> gate = new CompletableFuture<>();
            AtomicInteger loads = new AtomicInteger();
            List<Future<String>> callers = new ArrayList<>();
            for (int caller = 0; caller < 500; caller++) callers.add(cache.async().getOrLoad(slow, key -> {
                loads.incrementAndGet();
                started.complete(null);
                gate.join();
                return key.equals("fails") ? Features.fail() : key;
            }));
            result(started);
            promptly(() -> same("fast", cache.async().getOrLoad("not " + slow, key -> "fast").join()));
            fails(ZgridException.Locked.class, () -> cache.getOrLoad(slow, key -> "impatient", BRIEFLY));
            result(cache.async().get(slow)); // All earlier misses have been handled now
            same(0, openLocks(grid));
            gate.complete(null);
            for (Future<String> caller : callers) {
                if (slow.equals("fails")) same(ArithmeticException.class, failure(caller).getClass());
                else same(slow, result(caller));
            }
            same(List.of(1, 0), List.of(loads.get(), grid.loads.size()));
        }
        same("written", cache.getOrLoad("raced", key -> cache.put(key, "written") + " is late"));
    }

    private static int openLocks(Grid grid) throws Exception {
        Lock frozen = Features.freeze(grid);
        int count = grid.sockets.machine.locks.size();
        frozen.unlock();
        return count;
    }

    private static void deleteDuringLoad(Grid grid) throws Exception {
        GridMap<String, String> cache = grid.map("loads");
        List<Future<String>> late = new ArrayList<>();
        same("stale", cache.getOrLoad("deleted", key -> {
            cache.delete(key);
            late.add(cache.async().getOrLoad(key, again -> "fresh"));
            cache.async().get(key).join();
            return "stale";
        }));
        same(List.of("fresh", "fresh"), List.of(result(late.get(0)), cache.get("deleted")));
    }

    private static void closing(Grid grid) throws Exception {
        Grid leaving = connect();
        Leadership leader = leaving.election("closing", new ElectionOptions().lease(HOUR));
        leader.lost().thenRun(leaving::close);
        leaving.renewingLock("renewing", HOUR, PATIENCE);
        leaving.lock("plain", HOUR, PATIENCE);
        leaving.queue("closing").push("x");
        String receipt = leaving.queue("closing").withLease(HOUR).take().receipt();
        GridLock contested = grid.lock("contested");
        Future<?> waiter = leaving.workers.start(() -> leaving.lock("contested", HOUR, HOUR));
        while (openLocks(leaving) == 0) Thread.sleep(1);
        for (int write = 0; write < 10_000; write++) leaving.map("closing").async().add("n", 1);
        Thread.currentThread().interrupt();
        promptly(leaving::close);
        same(List.of(true, true), List.of(Thread.interrupted(), leader.isLost()));
        same(List.of("10000", Leader.NONE), List.of(grid.map("closing").get("n"), grid.leader("closing")));
        same(ZgridException.Closed.class, failure(waiter).getClass());
        contested.close();
        for (String name : List.of("renewing", "contested")) grid.lock(name, HOUR, Duration.ZERO);
        grid.election("closing", new ElectionOptions().waitAtMost(BRIEFLY));
        fails(ZgridException.Locked.class, () -> grid.lock("plain", HOUR, Duration.ZERO));
        same(true, grid.queue("closing").job(receipt).release());
        promptly(() -> grid.queue("closing").pollAsync(PATIENCE).thenRun(grid::close).join());
    }

    private static void unseenJobs(Grid grid) throws Exception {
        Grid leaving = connect();
        GridQueue<Object> jobs = leaving.queue("unseen").withMaxAttempts(1);
        jobs.pushAll(List.of("a", "b", "c"));
        Iterator<Job<Object>> iterator = jobs.iterator();
        iterator.hasNext();
        server("pause");
        jobs.pollAsync(HOUR).cancel(false);
        Future<?> take = jobs.pollAsync(HOUR);
        Future<?> closed = CompletableFuture.runAsync(leaving::close);
        while (!leaving.sockets.isClosed()) Thread.sleep(1);
        server("resume");
        result(closed);
        same(ZgridException.Closed.class, failure(take).getClass());
        fails(ZgridException.Closed.class, iterator::next);
        same(new QueueStats(3, 0, 0, 0), grid.queue("unseen").stats());
        for (int job = 0; job < 3; job++) same(1L, grid.queue("unseen").take().attempts());
    }

    private static void cursors(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("cursors");
        Watch<String, String> all = map.watch().open();
        Watch<String, String> quiet = map.watch().prefix("quiet").open();
        String start = quiet.cursor();
        Map<String, String> entries = new HashMap<>();
        for (int number = 0; number < 4000; number++) entries.put("k" + number, "v");
        map.putAll(entries);
        while (!entries.isEmpty()) {
            same("v", entries.remove(all.poll(PATIENCE).key()));
            check(all.cursor().length() < 8192, "the cursor has grown too large");
            if (entries.size() == 2000) all = map.watch().cursor(all.cursor()).open();
        }
        for (int round = 0; round < 300 && quiet.cursor().equals(start); round++) same(null, quiet.poll(BRIEFLY));
        check(!quiet.cursor().equals(start), "the cursor of a quiet watch stands still");
    }

    private static void outage(Grid grid) {
        Grid hasty = Grid.connect(url + 2);
        hasty.election("outage");
        promptly(() -> fails(ZgridException.class, () -> grid.map("outage").withTimeout(Duration.ofSeconds(2))
            .getOrLoad("k", key -> {
                server("pause");
                return "v";
            })));
        Future<?> write = hasty.map("outage").async().set("k", "v");
        promptly(() -> check(fails(ZgridException.class, () -> grid.transact(BRIEFLY, tx -> tx.map("outage").get("k")))
            .isTransient(), "the error does not indicate an outage"));
        promptly(hasty::close);
        failure(write);
        server("resume");
    }

    private static void restart(Grid grid) throws Exception {
        LeaderObserver observer = grid.observe("restart");
        Watch<String, Object> watch = grid.map("restart").watch().open();
        same(Leader.NONE, observer.poll(PATIENCE));
        server("restart");
        fails(ZgridException.SnapshotRequired.class, () -> watch.poll(PATIENCE));
        grid.election("restart", new ElectionOptions().identity("new"));
        same("new", observer.poll(PATIENCE).identity());
    }
}
