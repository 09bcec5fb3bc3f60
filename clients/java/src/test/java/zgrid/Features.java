//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import static zgrid.CasesTest.check;
import static zgrid.Server.fails;
import static zgrid.Server.same;

import java.lang.reflect.Field;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import java.util.function.Consumer;

/**
 * Watches, transactions, renewing locks, elections, loaders and queues. tests/system/check_client_features.py starts it
 * with the URL of one member of a cluster and that of an unrelated server. The checks use separate maps and run at the
 * same time, because most of them wait for leases.
 */
final class Features {
    private static final Duration PATIENCE = Duration.ofSeconds(60);
    private static final Duration BRIEFLY = Duration.ofMillis(50);
    private static final Duration LEASE = Duration.ofSeconds(3);
    private static final ExecutorService POOL = Executors.newCachedThreadPool(work -> Callbacks.daemon(work, "check"));
    private static String url;
    private static String otherUrl;

    private Features() {
    }

    private interface Check {
        void run(Grid grid) throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        url = arguments[0];
        otherUrl = arguments[1];
        List<Check> checks = List.of(Features::watch, Features::badWatches, Features::transactions,
            Features::badTransactions, Features::election, Features::cutOff, Features::loader,
            Features::failingLoaders, Features::countersAndDeadlines, Features::queue, Features::waitingTakes,
            Features::collections, Features::loneCaller, Features::pipelines, Features::closedWatch,
            Features::subscriberChecksCluster);
        for (Future<?> one : checks.stream().map(Features::start).toList()) result(one);
        System.out.println("ready");
        new Scanner(System.in).nextLine();
        result(start(Features::failover));
        System.out.printf("Java: %d checks passed%n", checks.size() + 1);
    }

    private static Future<?> start(Check check) {
        return POOL.submit(() -> {
            try (Grid grid = Grid.connect(url)) {
                check.run(grid);
            }
            return null;
        });
    }

    static <T> T result(Future<T> future) throws Exception {
        return future.get(2 * PATIENCE.toSeconds(), TimeUnit.SECONDS);
    }

    /** A thread that reads its own replies must not strand futures or other threads. */
    private static void loneCaller(Grid grid) throws Exception {
        GridMap<String, byte[]> entries = grid.map("java lone caller");
        for (int round = 0; round < 30; round++) {
            byte[] value = {(byte) round};
            entries.set("key", value);
            for (int call = 0; call < 30; call++) same(entries.get("key")[0], value[0]);
            Future<byte[]> other = round % 2 == 0 ? entries.async().get("key") : POOL.submit(() -> entries.get("key"));
            if (round % 3 == 0) while (!other.isDone()) entries.get("key");
            same(result(other)[0], value[0]);
        }
    }

    /** A member's address may belong to another cluster by the time that a subscriber connects to it. */
    private static void subscriberChecksCluster(Grid grid) throws Exception {
        Publishers members = new Publishers(grid.sockets, Settings.of(url, Map.of(), Map.of()));
        String endpoint = members.endpoints().get(0);
        members.verify(endpoint);
        Lock frozen = freeze(grid);
        try {
            grid.sockets.machine.clusterName.adopt(Map.of("cluster", "0", "cluster_name", "another"));
            fails(Wire.Broken.class, () -> {
                members.verify(endpoint);
                return null;
            });
        } finally {
            frozen.unlock();
        }
    }

    static <T> T fail() {
        throw new ArithmeticException("from the program");
    }

    static Callable<Void> calling(Runnable action) {
        return Executors.callable(action, null);
    }

    private static void watch(Grid grid) throws Exception {
        GridMap<String, Object> users = grid.map("java users", Codec.JSON);
        users.putAll(Map.of("eu:ann", 1, "eu:bob", 2, "us:eve", 3));
        List<String> seen = new ArrayList<>();
        String saved = null;
        try (Watch<String, Object> changes = users.watch().prefix("eu:").snapshot().open()) {
            check(changes.inSnapshot() && !changes.cursor().isEmpty(), "the watch has no position");
            for (Change<String, Object> change : changes) {
                seen.add(change.kind() + " " + change.key() + " " + change.value());
                saved = changes.cursor();
                if (seen.size() == 3) break;
                if (seen.size() < 2) continue;
                users.set("us:eve", 4);
                users.delete("eu:ann");
            }
        }
        same(Set.of("PUT eu:ann 1", "PUT eu:bob 2", "DELETE eu:ann null"), Set.copyOf(seen));

        users.withTtl(Duration.ofMillis(200)).set("eu:cy", 5);
        Watch<String, Object> changes = users.watch().cursor(saved).open();
        Change<String, Object> put = changes.poll(PATIENCE);
        check(put.value().equals(5L) && put.version() > 0 && put.ttl().toMillis() <= 200, put.toString());
        same(Change.Kind.EXPIRE, changes.poll(PATIENCE).kind());
        same(null, changes.poll(Duration.ZERO));
        same(null, changes.poll(BRIEFLY));
        grid.map("java users", Codec.TEXT).set("eu:bad", "not JSON");
        users.set("eu:bad", 6);
        fails(ZgridException.CodecError.class, () -> changes.poll(PATIENCE));
        same(6L, changes.poll(PATIENCE).value());

        Watch<String, Object> other = users.watch().key("nobody").snapshot().open();
        while (other.inSnapshot()) same(null, other.poll(GridMap.FOREVER));
        Future<Boolean> first = POOL.submit(() -> changes.iterator().hasNext());
        Future<?> second = POOL.submit(() -> fails(ZgridException.Closed.class, () -> other.iterator().hasNext()));
        users.size();
        changes.close();
        same(false, result(first));
        grid.close();
        result(second);
    }

    private static void closedWatch(Grid grid) throws Exception {
        try (Grid other = Grid.connect(otherUrl)) { // The cluster's user may not monitor
            Callable<Boolean> isListed = () -> {
                Map<?, ?> table = (Map<?, ?>) other.request("STATS", null, null, "watchers", Map.of()).value();
                return Arrays.deepToString(table.values().toArray()).contains("java closed");
            };
            Watch<?, ?> changes = other.map("java closed").watch().open();
            check(isListed.call(), "the open watch is not listed");
            changes.close();
            while (isListed.call()) Thread.sleep(10);
        }
    }

    private static void badWatches(Grid grid) {
        try (Grid unrelated = Grid.connect(otherUrl)) {
            for (String cursor : List.of("garbled", unrelated.map("java bad watches").watch().open().cursor(),
                grid.map("java other").watch().open().cursor()))
                fails(ZgridException.InvalidCursor.class, grid.map("java bad watches").watch().cursor(cursor)::open);
        }
        same("NOT_IN_AP_MODE", Status.name(fails(ZgridException.Refused.class, grid.map("loose").watch()::open).status));
        same(ConnectionState.CONNECTED, grid.state());
    }

    private static void transactions(Grid grid) throws Exception {
        GridMap<String, Object> accounts = grid.map("java accounts", Codec.JSON).withNear(PATIENCE);
        GridMap<String, String> log = grid.map("java log", Codec.TEXT).withTtl(Duration.ofHours(1));
        accounts.putAll(Map.of("ann", 10, "bob", 0));
        accounts.get("ann");
        AtomicInteger attempts = new AtomicInteger();
        long left = grid.transact(tx -> {
            TransactionMap<String, Object> balances = tx.map(accounts);
            balances.set("ann", (Long) balances.get("ann") - 3);
            balances.set("bob", (Long) balances.get("bob") + 3);
            tx.map(log).set("last", tx.map(log).getOrDefault("missing", "first"));
            if (attempts.incrementAndGet() == 1) { // A key that appears and disappears again is a conflict too
                log.set("missing", "");
                log.delete("missing");
            }
            return (Long) balances.get("ann");
        });
        same(List.of(true, 7L, 7L, 3L), List.of(attempts.get() > 1, left, accounts.get("ann"), accounts.get("bob")));
        check(!log.ttl("last").equals(GridMap.FOREVER), "the map's TTL was ignored");

        Step[] steps = {accounts.ifVersion("ann", accounts.entry("ann").version()), log.ifVersion("new", 0),
            accounts.thenDelete("ann"), log.thenSet("new", "x")};
        same(List.of(true, false), List.of(result(grid.commitAsync(steps)), grid.commit(PATIENCE, steps)));
        same(null, accounts.get("ann"));
        same("x", result(grid.transactAsync(tx -> tx.map(log).get("new"))));
        fails(ZgridException.Conflict.class, () -> {
            for (int tries = 1;; tries++) {
                try {
                    return grid.transact(BRIEFLY, tx -> {
                        tx.map(log).set("hot", tx.map(log).getOrDefault("hot", "never"));
                        return log.put("hot", "changed");
                    });
                } catch (ZgridException.Timeout | ZgridException.Maybe late) {
                    if (tries == 20) throw late; // On a busy machine, the deadline can interrupt an attempt.
                }
            }
        });
    }

    private static void badTransactions(Grid grid) {
        GridMap<String, String> words = grid.map("java bad transactions", Codec.TEXT);
        Map<Consumer<Transaction>, Class<? extends Exception>> cases = Map.of(
            tx -> fail(), ArithmeticException.class,
            tx -> tx.map(words.withFence(1)).set("b", ""), ZgridException.Refused.class,
            tx -> tx.map("loose", Codec.TEXT).set("b", ""), ZgridException.Refused.class,
            tx -> {
                for (int number = 0; number < 10000; number++) tx.map(words).set(Integer.toString(number), "");
            }, ZgridException.Refused.class);
        cases.forEach((action, kind) -> fails(kind, () -> grid.transact(tx -> {
            tx.map(words).set("a", "");
            action.accept(tx);
            return null;
        })));
        TransactionMap<String, String> escaped = grid.transact(tx -> tx.map(words));
        fails(IllegalStateException.class, calling(() -> escaped.set("a", "")));
        same(0, words.size());
    }

    private static void election(Grid grid) throws Exception {
        String name = "java scheduler";
        GridMap<String, String> jobs = grid.map("java jobs", Codec.TEXT);
        Grid other = Grid.connect(url);
        LeaderObserver observer = other.observe(name);
        same(Leader.NONE, observer.poll(PATIENCE));
        same(Leader.NONE, other.leader(name));
        Leader first;
        CompletableFuture<Void> lost;
        try (Leadership leader = grid.election(name, new ElectionOptions().identity("first one").lease(LEASE))) {
            jobs.withFence(leader.token()).set("next", "job");
            first = new Leader(leader.token(), "first one");
            lost = leader.lost();
            same(first, observer.iterator().next());
            fails(ZgridException.Locked.class, // It outlives its first lease
                () -> other.election(name, new ElectionOptions().waitAtMost(LEASE.plusMillis(300))));
            same(first, other.leader(name));
        }
        same(Leader.NONE, observer.poll(PATIENCE));
        check(!lost.isDone(), "resigning counts as a loss");

        try (Leadership successor = other.election(name)) {
            check(observer.poll(PATIENCE).identity().endsWith(":" + ProcessHandle.current().pid()), "the identity");
            jobs.withFence(successor.token()).set("next", "newer");
            fails(ZgridException.Fenced.class, () -> jobs.withFence(first.token()).put("next", "stale"));
            other.close();
            result(successor.lost());
        }
    }

    /** Until the result is unlocked, the client sends and receives nothing but renewals. */
    static Lock freeze(Grid grid) throws ReflectiveOperationException {
        return freeze(grid.sockets);
    }

    private static Lock freeze(Sockets sockets) throws ReflectiveOperationException {
        Field field = Sockets.class.getDeclaredField("lock");
        field.setAccessible(true);
        Lock lock = (Lock) field.get(sockets);
        lock.lock();
        return lock;
    }

    private static void cutOff(Grid grid) throws Exception {
        try (Grid other = Grid.connect(url)) {
            GridLock contested = grid.renewingLock("java contested", LEASE, PATIENCE);
            GridLock untouched = grid.renewingLock("java untouched", LEASE, PATIENCE);
            Lock frozen = freeze(grid);
            Lock renewals = freeze(grid.background.open());
            try {
                other.lock("java contested");
                check(contested.isLost(), "two clients hold the lock");
                result(untouched.lost());
            } finally {
                renewals.unlock();
                frozen.unlock();
            }
            fails(ZgridException.LockLost.class, contested::token);
            fails(ZgridException.LockLost.class, calling(contested::close));

            long began = System.nanoTime();
            GridLock late = grid.renewingLock("java lost", LEASE, PATIENCE);
            Renewal renewal = grid.holdings.renewals.stream().filter(one -> one.lock == late).findAny().orElseThrow();
            synchronized (renewal) { // This keeps its thread from renewing
                while (!late.isLost()) Thread.sleep(5);
            }
            other.lock("java lost");
            check(System.nanoTime() - began > LEASE.minusMillis(50).toNanos(), "the holder had no time to stop");
        }
    }

    private static void loader(Grid grid) throws Exception {
        try (Grid other = Grid.connect(url)) {
            GridMap<String, String> cache = grid.map("java pages", Codec.TEXT).withTtl(Duration.ofHours(1));
            AsyncMap<String, String> remote = other.map("java pages", Codec.TEXT).withTtl(Duration.ofHours(1))
                .withNear(PATIENCE).async();
            AtomicInteger loads = new AtomicInteger();
            List<Future<String>> pages = new ArrayList<>();
            for (int caller = 0; caller < 4; caller++) {
                pages.add(POOL.submit(() -> cache.getOrLoad("home", key -> key + loads.incrementAndGet())));
                pages.add(remote.getOrLoad("home", key -> key + loads.incrementAndGet()));
            }
            for (Future<String> page : pages) same("home1", result(page));
            check(!cache.ttl("home").equals(GridMap.FOREVER), "the TTL was ignored");
            same("written", cache.getOrLoad("raced", key -> remote.set(key, "written").thenApply(none -> "late").join()));
        }
    }

    private static void failingLoaders(Grid grid) {
        GridMap<String, String> cache = grid.map("java failing loaders", Codec.TEXT);
        fails(ArithmeticException.class, () -> cache.getOrLoad("k", key -> fail()));
        same(null, cache.getOrLoad("k", key -> null, Duration.ZERO));
        Grid dying = Grid.connect(url);
        fails(ZgridException.Closed.class, () -> dying.map(cache.name(), Codec.TEXT).getOrLoad("k", key -> {
            fails(ZgridException.Locked.class, () -> cache.getOrLoad(key, same -> "impatient", Duration.ZERO));
            dying.close();
            return "dead";
        }));
        same("next", cache.getOrLoad("k", key -> "next"));
    }

    private static void countersAndDeadlines(Grid grid) throws Exception {
        GridMap<String, String> counters = grid.map("java counters", Codec.TEXT).withTimeout(PATIENCE)
            .withTtl(Duration.ofHours(100));
        counters.add("n", 1, Duration.ofHours(1));
        same(2.0, result(counters.async().add("n", 1.0, Duration.ofHours(10))));
        check(counters.ttl("n").compareTo(Duration.ofHours(1)) <= 0, "the TTL was replaced");
        same(Set.of("n"), Set.copyOf(counters.keySet()));
        same(50L, counters.withTimeout(BRIEFLY).withNear(PATIENCE).operations.get("n").request.timeout);
    }

    private static void queue(Grid grid) throws Exception {
        GridQueue<Object> jobs = grid.queue("java queue", Codec.JSON).withLease(Duration.ofHours(1));
        same(null, jobs.poll(Duration.ZERO));
        same(List.of(1L, 3L, 3L), List.of(jobs.push(1), jobs.pushAll(List.of(2, 3)), jobs.pushAll(List.of())));
        Job<Object> first = jobs.take();
        same(List.of(1L, 2L, true, false, false, false),
            List.of(first.value(), jobs.size(), first.ack(), first.ack(), first.extend(LEASE), first.release()));

        try (Grid other = Grid.connect(url)) {
            same(true, other.queue("java queue").job(jobs.take().receipt()).release());
        }
        jobs.take().close();
        List<Object> seen = new ArrayList<>();
        for (Job<Object> job : jobs) {
            try (job) {
                seen.add(job.value());
                if (seen.size() == 2) Thread.currentThread().interrupt();
                same(true, job.ack());
            }
        }
        same(List.of(true, List.of(2L, 3L)), List.of(Thread.interrupted(), seen));
        same(null, jobs.poll(BRIEFLY));

        same(1L, result(jobs.pushAsync(4)));
        Job<Object> expired = jobs.withLease(BRIEFLY).take();
        Job<Object> again = jobs.poll(Duration.ofSeconds(20)); // The default lease would be too long for this
        same(List.of(4L, false, true), List.of(again.value(), expired.ack(), result(again.extendAsync(BRIEFLY))));
        same(true, result(jobs.pollAsync(PATIENCE).thenCompose(Job::ackAsync)));

        grid.queue("java queue", Codec.TEXT).push("not JSON");
        Job<Object> unreadable = jobs.take();
        fails(ZgridException.CodecError.class, unreadable::value);
        same(List.of(true, 0L), List.of(unreadable.ack(), result(jobs.sizeAsync())));
        fails(ZgridException.Refused.class, jobs.job("garbled")::ack);
        fails(IllegalArgumentException.class, () -> jobs.withLease(Duration.ZERO));
        fails(ZgridException.Refused.class, grid.map("loose").queue("java queue")::take);
        fails(ZgridException.Refused.class, () -> grid.map("java queues").withFence(1).queue("fenced"));
    }

    /** Another client's transactions lock the queue now and then, so the primary refuses some of the pushes. */
    private static void pipelines(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("java pipelines", Codec.TEXT);
        GridQueue<String> jobs = map.queue("jobs");
        try (Grid other = Grid.connect(url)) {
            for (int round = 0; round < 10; round++) {
                Future<?> locking = other.commitAsync(jobs.thenPush(""), map.thenSet("x", ""), map.thenSet("y", ""));
                List<CompletableFuture<Long>> pushes = new ArrayList<>();
                for (; pushes.size() < 30; Thread.sleep(1)) pushes.add(jobs.pushAsync(""));
                List<Long> lengths = pushes.stream().map(CompletableFuture::join).toList();
                same(lengths.stream().sorted().toList(), lengths);
                result(locking);
            }
        }
        //  Writes that change nothing, and those to an AP map, must not hold up the rest of a pipeline
        for (String name : List.of(map.name(), "loose"))
            same(0, grid.map(name).deleteAll(Collections.nCopies(1000, "java missing")));
    }

    /** Waits until the client has this many WAIT or CHANGES requests open. */
    private static void awaitPolls(Grid grid, int count) throws Exception {
        for (;; Thread.sleep(1)) {
            Lock frozen = freeze(grid);
            int open = grid.sockets.machine.polls.size();
            frozen.unlock();
            if (open == count) return;
        }
    }

    private static void waitingTakes(Grid grid) throws Exception {
        GridMap<String, String> queues = grid.map("java queues", Codec.TEXT).withTimeout(PATIENCE);
        GridQueue<String> jobs = queues.queue("idle").withLease(Duration.ofHours(1));
        Future<Job<String>> woken = POOL.submit(jobs::take);
        awaitPolls(grid, 1);
        jobs.push("wake up");
        same("wake up", result(woken).value());

        jobs.push("too late");
        Lock frozen = freeze(grid);
        jobs.pollAsync(PATIENCE).cancel(false); // Its TAKE is already under way, so the job must be released
        frozen.unlock();
        same("too late", jobs.take().value());

        FutureTask<?> interrupted = new FutureTask<>(jobs::take);
        Thread worker = Callbacks.daemon(interrupted, "worker");
        worker.start();
        awaitPolls(grid, 1);
        worker.interrupt();
        same(InterruptedException.class, fails(ExecutionException.class, interrupted::get).getCause().getClass());
        awaitPolls(grid, 0);

        Future<?> closed = POOL.submit(() -> fails(ZgridException.Closed.class, jobs::take));
        awaitPolls(grid, 1);
        grid.close();
        result(closed);
    }

    private static void collections(Grid grid) throws Exception {
        GridMap<String, String> mixed = grid.map("java collections", Codec.TEXT).withNear(PATIENCE);
        try (Watch<String, Object> changes = grid.map(mixed.name(), Codec.JSON).watch().key("list").open()) {
            same(null, mixed.get("list"));
            mixed.set("empty", "");
            mixed.queue("list").push("a");
            Change<String, Object> change = changes.poll(PATIENCE);
            same("COLLECTION list null", change.kind() + " " + change.type() + " " + change.value());
            same("WRONGTYPE", Status.name(fails(ZgridException.Refused.class, () -> mixed.get("list")).status));
            same("WRONGTYPE", Status.name(fails(ZgridException.Refused.class, mixed.queue("empty")::take).status));
            same(List.of(Map.entry("empty", "")), List.copyOf(mixed.entrySet()));
            same(Set.of("empty", "list"), Set.copyOf(mixed.keySet()));
            same(List.of(true, true, Change.Kind.DELETE),
                List.of(mixed.containsKey("list"), mixed.delete("list"), changes.poll(PATIENCE).kind()));
        }
    }

    /**
     * Has the client's member killed while a watch is open, workers are waiting, one transaction has read its keys, and
     * others are committing. Each transfer also counts itself, so the watch must deliver the numbers from 1 up without
     * a gap.
     */
    private static void failover(Grid grid) throws Exception {
        BlockingQueue<ConnectionState> states = new LinkedBlockingQueue<>();
        grid.onState(state -> new CompletableFuture<>().join());
        grid.onState(state -> {
            Thread.currentThread().setUncaughtExceptionHandler((thread, fault) -> states.add(state));
            fail();
        });
        same(ConnectionState.CONNECTED, states.take());
        GridMap<String, String> transfers = grid.map("java transfers", Codec.TEXT);
        Watch<String, String> changes = transfers.watch().open();
        AtomicBoolean killed = new AtomicBoolean();
        Future<Long> made = POOL.submit(() -> {
            long count = 0;
            for (int more = 10; !killed.get() || more-- > 0; count++) {
                grid.transact(PATIENCE, tx -> Bank.transfer(tx, "java bank", transfers.name(), "n"));
                Thread.sleep(5);
            }
            return count;
        });
        same("1", changes.poll(PATIENCE).value());
        Future<Long> last = POOL.submit(() -> {
            long number = 1;
            for (Change<String, String> change : changes) {
                if (change.kind() == Change.Kind.DELETE) break;
                same(Long.toString(++number), change.value());
            }
            return number;
        });
        List<Future<Job<String>>> workers = new ArrayList<>();
        for (int number = 0; number < 8; number++) // With this many queues, the victim is likely to own one
            workers.add(grid.queue("java failover " + number, Codec.TEXT).pollAsync(GridMap.FOREVER));
        grid.transact(PATIENCE, tx -> {
            Bank.transfer(tx, "java second bank", "java second count", "n");
            if (killed.get()) return null;
            System.out.println("kill");
            new Scanner(System.in).nextLine();
            return killed.getAndSet(true);
        });
        same("1", grid.map("java second count", Codec.TEXT).get("n"));
        for (int number = 0; number < workers.size(); number++) {
            grid.queue("java failover " + number, Codec.TEXT).push("after");
            same("after", result(workers.get(number)).value());
        }
        same(result(made).toString(), transfers.remove("n"));
        same(result(made), result(last));
        same(0L, grid.transact(tx -> Bank.total(tx, "java bank")));
        grid.close();
        same(List.of(ConnectionState.DISCONNECTED, ConnectionState.CONNECTED), List.of(states.take(), states.take()));
        while (states.take() != ConnectionState.CLOSED) continue;
    }
}
