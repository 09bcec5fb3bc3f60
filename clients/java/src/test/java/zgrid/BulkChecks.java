//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import static zgrid.CasesTest.check;
import static zgrid.Features.result;
import static zgrid.Server.same;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;

/** The checks of calls that are larger than the window of {@link BulkCalls}. */
final class BulkChecks {
    static final List<Lifecycle.Check> ALL = List.of(BulkChecks::bounded, BulkChecks::ordered, grid -> outage(),
        grid -> patient());
    private static final int SIZE = 3 * BulkCalls.WINDOW;

    private BulkChecks() {
    }

    private static Map<String, String> rows(int count, String value) {
        Map<String, String> rows = new LinkedHashMap<>();
        for (int at = 0; at < count; at++) rows.put("k" + at, value);
        return rows;
    }

    private static void bounded(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("bulk", Codec.TEXT);
        Machine machine = grid.sockets.machine;
        AtomicInteger most = new AtomicInteger();
        machine.onDone = machine.onDone.andThen(request -> most.accumulateAndGet(machine.open.size(), Math::max));
        Map<String, String> rows = rows(SIZE, "v");
        map.putAll(rows);
        check(rows.equals(result(map.async().getAll(rows.keySet()))), "rows are missing");
        same(SIZE, map.deleteAll(rows.keySet()));
        check(most.get() <= BulkCalls.WINDOW, most + " requests were open at once");

        most.set(0);
        map.putAll(rows(40, "v".repeat(BulkCalls.WINDOW_BYTES / 16)));
        check(most.get() <= 16, most + " large requests were open at once");
        map.clear();
    }

    private static void ordered(Grid grid) throws Exception {
        GridMap<String, String> map = grid.map("bulk order", Codec.TEXT);
        String last = "k" + (SIZE - 1);
        CompletableFuture<Void> first = map.async().putAll(rows(SIZE, "first"));
        CompletableFuture<Void> second = map.async().putAll(rows(SIZE, "second"));
        same("second", map.put(last, "third"));
        result(first);
        result(second);
        same("third", map.get(last));
        same("second", map.get("k" + (SIZE - 2)));
        map.clear();
    }

    /** Each reply restarts the timeout of the call's other requests. */
    private static void patient() {
        Machine machine = new Machine(List.of("tcp://a:1"), 1000, Credentials.NONE);
        List<Request> requests = List.of(new Request(Request.Kind.READ, 1, "GET", "m", "a"),
            new Request(Request.Kind.READ, 2, "GET", "m", "b"));
        BulkCalls.mark(requests);
        requests.forEach(request -> machine.ask(request, 0));
        machine.tick(800);
        machine.complete(requests.get(0), Status.NOTFOUND);
        machine.tick(1799);
        same(1, machine.finished.size());
        machine.tick(1800);
        same(2, machine.finished.size());
    }

    /** Without a server, a call ends after one timeout, and another caller does not wait for it. */
    private static void outage() {
        Machine machine = new Machine(List.of("tcp://a:1"), 1000, Credentials.NONE);
        BulkCalls calls = new BulkCalls(request -> machine.ask(request, machine.now));
        List<Request> requests = new ArrayList<>();
        for (int at = 0; at < SIZE; at++) requests.add(new Request(Request.Kind.READ, 1, "GET", "m", "k" + at));
        BulkCalls.mark(requests);
        requests.forEach(calls::add);
        calls.feed(machine, 0);
        calls.add(new Request(Request.Kind.READ, 2, "GET", "m", "other"));
        same(BulkCalls.WINDOW + 1, machine.open.size());
        machine.tick(1000);
        calls.feed(machine, 1000);
        same(SIZE + 1, machine.finished.size());
        same(requests.get(0).status, requests.get(SIZE - 1).status);
    }
}
