//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import static zgrid.CasesTest.check;
import static zgrid.Features.result;
import static zgrid.Lifecycle.HOUR;
import static zgrid.Lifecycle.PATIENCE;
import static zgrid.Lifecycle.eventually;
import static zgrid.Server.fails;
import static zgrid.Server.same;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Lock;
import java.util.function.Consumer;

/** The checks of background work that are specific to Java. {@link Registrant} covers the shared contract. */
final class BackgroundChecks {
    static final List<Lifecycle.Check> ALL = List.of(BackgroundChecks::threadLimit, BackgroundChecks::fullHeap,
        BackgroundChecks::hostileCallbacks, BackgroundChecks::blockedProgram, grid -> pacing(), grid -> keyFile(),
        grid -> removals(), BackgroundChecks::keyOrder);
    private static final Duration LEASE = Duration.ofSeconds(3);

    private BackgroundChecks() {
    }

    private static void threadLimit(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("thread limit");
        CompletableFuture<Void> announced = new CompletableFuture<>();
        FollowedTable<String, String> table;
        Threads.starter = thread -> {
            throw new OutOfMemoryError("unable to create native thread");
        };
        try {
            KeptEntry<String> entry = map.keep("a", "1", LEASE);
            entry.onState(state -> announced.complete(null));
            check(entry.awaitUp(PATIENCE), "the entry needs a new thread");
            same("1", result(map.async().get("a")));
            table = map.follow(null);
            check(table.error().getMessage().contains("threads"), "the table does not say why it is stale");
            fails(ZgridException.Unavailable.class, () -> map.renewingLock("lock", HOUR, PATIENCE));
            map.lock("lock", HOUR, PATIENCE).close();
        } finally {
            Threads.starter = Thread::start;
        }
        result(announced);
        eventually(() -> table.containsKey("a") && table.error() == null);
    }

    private static void fullHeap(Grid grid) throws Exception {
        AtomicBoolean full = new AtomicBoolean();
        Runnable allocate = () -> {
            if (full.getAndSet(false)) throw new OutOfMemoryError("Java heap space");
        };
        GridMap<String, String> map = grid.map("full heap");
        grid.sockets.machine.onDone = request -> {
            if (request.record[0].equals("INCR")) allocate.run();
        };
        full.set(true);
        check(fails(ZgridException.Maybe.class, () -> map.add("n", 1)).getMessage().contains("memory"), "no reason");
        same("1", map.get("n"));

        CompletableFuture<ZgridException> reason = new CompletableFuture<>();
        FollowedTable<String, byte[]> table = grid.map("full heap", Codec.<byte[]>of("greedy", data -> data, data -> {
            allocate.run();
            return data;
        })).follow(null, change -> { }, new FollowOptions().onError(reason::complete));
        check(table.awaitSynced(PATIENCE), "the table did not sync");
        full.set(true);
        map.set("later", "1");
        same(OutOfMemoryError.class, result(reason).getCause().getClass());
        eventually(() -> table.containsKey("later") && !table.isStale());
    }

    @SuppressWarnings("unchecked")
    private static <E extends Throwable> void throwUndeclared(Throwable fault) throws E {
        throw (E) fault;
    }

    private static void hostileCallbacks(Grid grid) throws Exception {
        Consumer<Object> hostile = event -> {
            Thread.currentThread().setUncaughtExceptionHandler((thread, fault) -> Features.fail());
            Thread.currentThread().interrupt();
            throwUndeclared(new Throwable("a callback may throw anything"));
        };
        GridMap<String, String> map = grid.map("hostile");
        FollowedTable<String, String> table = map.follow(null, hostile);
        CompletableFuture<Void> closed = new CompletableFuture<>();
        try (KeptEntry<String> entry = map.keep("a", "1")) {
            entry.onState(state -> {
                if (state == KeptEntry.State.CLOSED) closed.complete(null);
                hostile.accept(state);
            });
            eventually(() -> table.containsKey("a"));
        }
        result(closed);
        eventually(table::isEmpty);
    }

    /** Nothing moves on the program's connections for longer than the leases, not even the entry's own large value. */
    private static void blockedProgram(Grid grid) throws Exception {
        KeptEntry<String> entry = grid.map("blocked", Codec.TEXT).keep("a", "1", LEASE);
        Leadership leader = grid.election("blocked", new ElectionOptions().lease(LEASE));
        //  Until their own connections are open, renewals use the program's. None of those may be left to freeze.
        eventually(() -> grid.background.open().isConnected() && entry.state() == KeptEntry.State.UP
            && grid.sockets.isIdle());
        CompletableFuture<Void> updated;
        Lock frozen = Features.freeze(grid);
        try (Grid other = Lifecycle.connect()) {
            updated = entry.set("x".repeat(1 << 20));
            fails(ZgridException.Locked.class,
                () -> other.election("blocked", new ElectionOptions().waitAtMost(LEASE.plusMillis(300))));
            same(List.of(KeptEntry.State.UP, true, false, leader.token()), List.of(entry.state(),
                other.map("blocked").containsKey("a"), updated.isDone(), other.leader("blocked").token()));
        } finally {
            frozen.unlock();
        }
        result(updated);
    }

    /** A busy client must not let keep and set overtake the program's requests for the key, or fall behind them. */
    private static void keyOrder(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("key order", Codec.TEXT);
        eventually(() -> grid.background.open().isConnected());
        String large = "x".repeat(1 << 19);
        for (int round = 0; round < 20; round++) {
            map.async().set("a", large);
            try (KeptEntry<String> entry = map.keep("a", "1", HOUR)) {
                check("1".equals(map.get("a")), "keep has lost its place among the requests");
                check(entry.awaitUp(PATIENCE), "the entry is not up");
                map.async().set("{a}upload", large);
                CompletableFuture<String> before = map.async().get("a");
                entry.set("2");
                same("2", map.get("a"));
                same("1", result(before));
            }
        }
    }

    private static void pacing() {
        List<ZgridException> reports = new ArrayList<>();
        Retries retries = new Retries(reports::add, reports::add);
        ZgridException denied = ZgridException.of(Status.DENIED, "KEEP", null);
        for (long least : List.of(1000, 2000, 4000, 4000)) {
            long pause = retries.failed(denied, 0);
            check(pause >= least && pause <= least * 1.2, "the pause is " + pause + " ms");
        }
        same(List.of(300L, denied), List.of(retries.failed(denied, 3000), retries.firstRejection()));
        retries.succeeded();
        retries.failed(ZgridException.of(Status.TIMEOUT, "KEEP", null), 0);
        retries.failed(denied, 0);
        same(List.of(denied, denied), reports);
        same(null, retries.firstRejection());
    }

    /** A damaged tls.crt must not keep a new key file from being used. */
    private static void keyFile() throws Exception {
        Path folder = Files.createTempDirectory("zgrid");
        Path key = folder.resolve("app.key");
        Path certificate = folder.resolve("tls.crt");
        try {
            String secret = "\nsecret " + "a".repeat(64);
            Files.writeString(key, "user old" + secret);
            Credentials credentials = Settings.of("127.0.0.1", Map.of("key", key.toString()), Map.of()).credentials();
            Files.writeString(key, "user new" + secret);
            Files.writeString(certificate, "damaged");
            same("old", credentials.current().user());
            credentials.handshakeFailed();
            same("new", credentials.current().user());
        } finally {
            for (Path path : List.of(key, certificate, folder)) Files.deleteIfExists(path);
        }
    }

    private static void removals() {
        same(List.of(Change.Kind.DELETE, Change.Kind.EXPIRE, Change.Kind.EVICT), Arrays.stream(Change.Kind.values())
            .filter(kind -> new Change<>(kind, "k", null, 1, HOUR, null).isRemoval()).toList());
    }
}
