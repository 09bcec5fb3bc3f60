//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import static zgrid.CasesTest.check;
import static zgrid.Features.result;
import static zgrid.Lifecycle.HOUR;
import static zgrid.Lifecycle.PATIENCE;
import static zgrid.Lifecycle.server;
import static zgrid.Server.fails;
import static zgrid.Server.same;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/** The checks that {@link Lifecycle} runs for fences, counters, collections and fairness in transactions. */
final class TransactionChecks {
    static final List<Lifecycle.Check> ALL = List.of(TransactionChecks::fences, TransactionChecks::counters,
        TransactionChecks::hashesAndLists, TransactionChecks::sets, TransactionChecks::allOrNothing,
        TransactionChecks::collectionConflicts, TransactionChecks::fairness, TransactionChecks::combinedCommits,
        TransactionChecks::timeoutInBatch, TransactionChecks::losersShareAReply);

    private TransactionChecks() {
    }

    private static Void change(Grid grid, Consumer<TransactionMap<String, String>> function) {
        return grid.transact(tx -> {
            function.accept(tx.map("tx"));
            return null;
        });
    }

    private static void fences(Grid grid) {
        GridQueue<String> shared = grid.queue("shared");
        Leadership first = grid.election("first", new ElectionOptions().lease(HOUR));
        GridLock second = grid.lock("second", HOUR, PATIENCE);
        Fence rebuilt = new Fence("elections", "first", first.token());
        rebuilt.key()[0]++;
        same(first.fence(), rebuilt);
        for (Fence fence : List.of(second.fence(), rebuilt))
            same(true, grid.commit(new TransactionOptions().fence(fence), shared.thenPush("job")));
        TransactionOptions fenced = new TransactionOptions().fence(rebuilt);
        same(null, grid.transact(fenced, tx -> tx.map("tx").get("missing")));
        first.close();
        fails(ZgridException.Fenced.class, () -> grid.commit(fenced, shared.thenPush("late")));
        fails(ZgridException.Fenced.class, () -> grid.transact(fenced, tx -> null));
        fails(IllegalArgumentException.class, () -> new Fence("locks", "second", 0));
        same(2L, shared.size());
    }

    private static void counters(Grid grid) {
        GridMap<String, String> stored = grid.map("tx");
        AtomicInteger attempts = new AtomicInteger();
        change(grid, map -> {
            map.add("blind", 1, HOUR);
            same(1, attempts.incrementAndGet());
            stored.add("blind", 10);
            map.set("n", "1");
            map.add("n", 2);
            same("3", map.get("n"));
            map.set("n", "7");
            map.add("n", 0.5);
            map.add("limited", 1, HOUR);
        });
        same(true, grid.commit(stored.thenAdd("blind", -2), stored.list("log").thenCall("RPUSH", "x")));
        same(List.of("9", "7.5", "x"), List.of(stored.get("blind"), stored.get("n"), stored.list("log").get(0)));
        same(GridMap.FOREVER, stored.ttl("blind"));
        check(stored.ttl("limited").compareTo(HOUR) <= 0, "the TTL was ignored");
    }

    private static void hashesAndLists(Grid grid) {
        change(grid, map -> {
            TransactionHash<String, String> hash = map.hash("hash");
            same(true, hash.isEmpty());
            hash.putAll(Map.of("a", "1", "b", "2", "c", "3"));
            hash.set("d", "4");
            hash.setIfAbsent("d", "5");
            hash.add("a", 1);
            hash.add("a", 0.5);
            hash.delete("b");
            hash.deleteAll(List.of("c"));
            same("2.5", hash.get("a"));
            TransactionList<String> list = map.list("list");
            same(null, list.pollFirst());
            list.addAll(List.of("b", "c", "d", "e"));
            list.addFirst("a");
            list.addLast("f");
            list.remove("c");
            list.set(1, "B");
            list.trim(0, 3);
            same(List.of("a", "e", 2L), List.of(list.pollFirst(), list.pollLast(), list.size()));
            same(false, grid.map("tx").containsKey("list"));
        });
        same(Map.of("a", "2.5", "d", "4"), grid.map("tx").hash("hash").toMap());
        same(List.of("B", "d"), grid.map("tx").list("list").range(0, -1));
    }

    private static void sets(Grid grid) {
        change(grid, map -> {
            TransactionSet<String> set = map.setAt("set");
            set.addAll(List.of("a", "b", "c"));
            set.remove("a");
            set.removeAll(List.of("b"));
            same("c", set.poll());
            set.add("d");
            TransactionSortedSet<String> board = map.sortedSet("board");
            board.addAll(Map.of("a", 1, "b", 2, "c", 3));
            board.add("d", 4);
            board.increment("a", 9);
            board.remove("b");
            board.removeByScore(3, 3);
            same(List.of(1L, new Scored<>("d", 4)), List.of(board.rank("a"), board.pollFirst()));
        });
        same(Set.of("d"), grid.map("tx").setAt("set").toSet());
        same(List.of(new Scored<>("a", 10)), grid.map("tx").sortedSet("board").range(0, -1));
    }

    private static void allOrNothing(Grid grid) {
        grid.map("tx").putAll(Map.of("text", "abc", "large", "" + Long.MAX_VALUE));
        List<Consumer<TransactionMap<String, String>>> mistakes = List.of(map -> map.add("text", 1),
            map -> map.add("large", 1), map -> map.setAt("text").add("a"), map -> map.list("none").set(3, "a"),
            map -> map.setAt("none").update("SPOP"), map -> map.list("text").pollFirst(),
            map -> map.sortedSet("none").add("a", Double.NaN));
        for (Consumer<TransactionMap<String, String>> mistake : mistakes)
            same(ZgridException.Refused.class, fails(ZgridException.class,
                () -> change(grid, mistake.andThen(map -> map.add("untouched", 1)))).getClass());
        fails(IllegalArgumentException.class, () -> change(grid, map -> map.add("untouched", Double.NaN)));
        fails(IllegalArgumentException.class, () -> change(grid, map -> map.list("untouched").query("RPUSH", "a")));
        same(false, grid.map("tx").containsKey("untouched"));
    }

    /** The first attempt conflicts between two reads, and the second one when it commits. */
    private static void collectionConflicts(Grid grid) {
        GridList<Object> stored = grid.map("tx").list("changing");
        change(grid, map -> {
            long size = map.list("changing").size();
            if (size == 0) stored.addLast("a");
            same(size, map.list("changing").size());
            if (size == 1) stored.addLast("b");
            map.set("size", "" + size);
        });
        same("2", grid.map("tx").get("size"));
    }

    private static void fairness(Grid grid) throws Exception {
        try (Grid other = Lifecycle.connect()) {
            for (Grid rival : List.of(grid, other)) slowBesideFast(grid, rival);
        }
    }

    private static void slowBesideFast(Grid grid, Grid rival) throws Exception {
        grid.map("tx").putAll(Map.of("hot", "0", "warm", "0"));
        Consumer<TransactionMap<String, String>> count = map -> {
            for (String key : List.of("hot", "warm")) map.set(key, "" + (Long.parseLong(map.get(key)) + 1));
        };
        List<Runnable> writers = List.of(() -> change(rival, count), () -> change(rival, count),
            () -> rival.map("tx").add("hot", 1), () -> rival.commitAsync(rival.map("tx").thenAdd("hot", 1)).join());
        AtomicBoolean stop = new AtomicBoolean();
        AtomicInteger commits = new AtomicInteger(1);
        List<Future<?>> running = new ArrayList<>();
        for (Runnable writer : writers) running.add(CompletableFuture.runAsync(() -> {
            for (; !stop.get(); commits.incrementAndGet()) writer.run();
        }, rival.workers));
        AtomicInteger attempts = new AtomicInteger();
        try {
            change(grid, count.andThen(map -> {
                attempts.incrementAndGet();
                new CompletableFuture<>().completeOnTimeout(null, 200, TimeUnit.MILLISECONDS).join();
                map.add("hot", 0);
                map.get("hot"); // This read goes to the server while the other writers are waiting
            }));
        } finally {
            stop.set(true);
        }
        for (Future<?> one : running) result(one);
        same("" + commits, grid.map("tx").get("hot"));
        check(attempts.get() <= 20, "the slow transaction needed " + attempts + " attempts");
        System.out.println("a slow transaction committed in attempt " + attempts);
    }

    private static void combinedCommits(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("combined");
        List<Future<Boolean>> commits = new ArrayList<>();
        List<String> expected = new ArrayList<>();
        server("pause");
        for (int at = 0; at < 600; at++) {
            String key = at == 100 ? "k99" : "k" + at; // Commit 100 must see what the one before it wrote
            commits.add(grid.commitAsync(map.ifVersion(key, at == 50 ? 1 : 0), map.thenSet(key, "v"),
                map.queue("log").thenPush("" + at)));
            if (at != 50 && at != 100) expected.add("" + at);
        }
        Future<Long> size = map.queue("log").sizeAsync();
        server("resume");
        for (int at = 0; at < 600; at++) same(at != 50 && at != 100, result(commits.get(at)));
        same(List.of(598L, expected), List.of(result(size), map.list("log").range(0, -1)));
    }

    /** Drives the state machine by hand, to give up one member before and after its batch is sent. */
    private static void timeoutInBatch(Grid grid) {
        for (boolean sent : new boolean[] {false, true}) {
            Machine machine = connectedMachine(grid);
            List<Request> commits = new ArrayList<>();
            for (int at = 0; at < 4; at++)
                commits.add(Step.commit(new TransactionOptions(), List.of(grid.map("m").thenAdd("n", 1)), true).request);
            commits.forEach(commit -> machine.ask(commit, 0));
            answer(machine, commits.get(0));
            Request batch = commits.get(1).batch;
            same(commits.subList(1, 4), batch.members);
            if (sent) machine.flush(0);
            machine.abandon(commits.get(2), 0);
            for (Request next : sent ? List.of(batch) : List.of(commits.get(1), commits.get(3))) answer(machine, next);
            same(List.of(Status.OK, Status.OK, sent ? Status.MAYBE : Status.TIMEOUT, Status.OK),
                commits.stream().map(commit -> commit.status).toList());
            same(List.of(4, 0), List.of(machine.finished.size(), machine.open.size()));
        }
    }

    private static void losersShareAReply(Grid grid) {
        Machine machine = connectedMachine(grid);
        GridMap<String, String> map = grid.map("m");
        List<Request> commits = new ArrayList<>();
        for (int at = 0; at <= 3000; at++) {
            if (at == 3000) answer(machine, commits.get(0)); // The last one is made after the second has been sent
            List<Step> steps = List.of(map.ifVersion("seat", 0), map.thenSet("seat", "sold"));
            commits.add(Step.commit(new TransactionOptions(), steps, true).request);
            machine.ask(commits.get(at), 0);
        }
        answer(machine, commits.get(1), Status.MISMATCH);
        answer(machine, commits.get(3000));
        same(2999L, commits.stream().filter(commit -> commit.status == Status.MISMATCH).count());
    }

    private static Machine connectedMachine(Grid grid) {
        Machine machine = new Machine(List.of(), 5000, Credentials.NONE);
        Link link = machine.link("tcp://a:3320");
        link.state = Link.State.OPEN;
        link.frames.greeted = link.frames.open = true;
        machine.settle(link, (Map<?, ?>) grid.request("HELLO", null, null, null, null).value(), false);
        return machine;
    }

    private static void answer(Machine machine, Request request) {
        answer(machine, request, Status.OK);
    }

    private static void answer(Machine machine, Request request, int status) {
        machine.flush(0);
        same(List.of(request), machine.open.values().stream().filter(one -> one.state == Request.State.FLYING).toList());
        byte[] reply = Pack.record(status);
        Pack.setId(reply, request.id);
        machine.receive(machine.router, Wire.frame(Wire.SIGNATURE, reply), 0);
    }
}
