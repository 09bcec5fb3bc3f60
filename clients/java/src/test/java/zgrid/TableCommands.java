//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** The commands of {@link Registrant} for owned tables, followed rows and claims. */
final class TableCommands {
    private static final Duration LOAD_WAIT = Duration.ofMinutes(2);

    /** What the onCommit callback of one table has seen. */
    private static final class Counts {
        private final Set<Long> totals = new TreeSet<>();
        private long commits;
        private long changes;

        synchronized void add(int size, Map<String, String> table) {
            commits++;
            changes += size;
            table.entrySet().stream().filter(entry -> entry.getKey().contains("account"))
                .map(entry -> Long.valueOf(entry.getValue())).reduce(Long::sum).ifPresent(totals::add);
        }

        @Override
        public synchronized String toString() {
            StringBuilder line = new StringBuilder(commits + " " + changes);
            totals.forEach(total -> line.append(' ').append(total));
            return line.toString();
        }
    }

    OwnedTable<String, String> owned;
    private final Grid grid;
    private FollowedTable<String, String> table;
    private Counts counts;
    private KeptEntry<String> claimed;

    TableCommands(Grid grid) {
        this.grid = grid;
    }

    /** Returns null if the command is not one of these. */
    Object answer(List<String> words) throws InterruptedException {
        return switch (words.get(0)) {
            case "own" -> own(map(words), words.get(2), Registrant.time(words.get(3)), words.get(4).equals("1"));
            case "update" -> update(words.subList(1, words.size()));
            case "load" -> load(Integer.parseInt(words.get(1)), "x".repeat(Integer.parseInt(words.get(2))));
            case "disown" -> {
                owned.close();
                yield Status.OK;
            }
            case "follow" -> follow(map(words), words.size() > 2 ? words.get(2) : null);
            case "sync" -> table.sync(Registrant.time(words.get(1))) ? Status.OK : Status.TIMEOUT;
            case "value" -> table.getOrDefault(words.get(1), "-");
            case "rows", "row" -> {
                FollowedRows<String, String> rows = table.rows(words.get(1));
                yield rows == null ? "-" : words.size() > 2 ? rows.getOrDefault(words.get(2), "-")
                    : rows.size() + (rows.isLoading() ? " 1" : " 0");
            }
            case "counts" -> counts;
            case "claim" -> claim(map(words), Registrant.time(words.get(2)), words.subList(3, words.size()));
            case "fenced" -> grid.commit(new TransactionOptions().fence(claimed.fence()),
                map(words).thenSet(words.get(2), words.get(3))) ? Status.OK : Status.MISMATCH;
            default -> null;
        };
    }

    private GridMap<String, String> map(List<String> words) {
        return grid.map(words.get(1), Codec.TEXT);
    }

    private int own(GridMap<String, String> map, String key, Duration ttl, boolean ifFree) {
        if (owned != null) owned.close();
        KeepOptions options = new KeepOptions().ttl(ttl);
        owned = map.own(key, ifFree ? options.ifFree() : options);
        return Status.OK;
    }

    private int update(List<String> words) throws InterruptedException {
        Map<String, String> rows = new HashMap<>();
        List<String> removals = new ArrayList<>();
        for (String word : words) {
            if (word.startsWith("-")) removals.add(word.substring(1));
            else rows.put(word.substring(0, word.indexOf('=')), word.substring(word.indexOf('=') + 1));
        }
        return await(owned.update(rows, removals), grid.sockets.machine.timeout);
    }

    private int load(int count, String value) throws InterruptedException {
        Map<String, String> rows = new HashMap<>();
        for (int number = 0; number < count; number++) rows.put("row" + number, value);
        CompletableFuture<Void> stored = owned.load(rows);
        long end = Sockets.now() + LOAD_WAIT.toMillis();
        for (;;) { // It waits for as long as nothing fails.
            int status = await(stored, grid.sockets.machine.timeout);
            if (status != Status.TIMEOUT || owned.error() != null || Sockets.now() >= end) return status;
        }
    }

    private int await(CompletableFuture<Void> stored, long milliseconds) throws InterruptedException {
        try {
            stored.get(milliseconds, TimeUnit.MILLISECONDS);
            return Status.OK;
        } catch (ExecutionException fault) {
            return ((ZgridException) fault.getCause()).status;
        } catch (TimeoutException pending) {
            return owned.error() instanceof ZgridException.Full ? Status.NOMEM : Status.TIMEOUT;
        }
    }

    private int follow(GridMap<String, String> map, String prefix) {
        if (table != null) table.close();
        Counts seen = new Counts();
        CompletableFuture<FollowedTable<String, String>> opened = new CompletableFuture<>();
        counts = seen;
        table = map.follow().prefix(prefix).rows().onCommit(changes -> seen.add(changes.size(), opened.join())).open();
        opened.complete(table);
        return Status.OK;
    }

    private String claim(GridMap<String, String> map, Duration ttl, List<String> names) throws InterruptedException {
        if (claimed != null) claimed.close();
        try {
            claimed = map.claim(names, "here", ttl);
            return "0 " + claimed.key() + " " + claimed.token();
        } catch (ZgridException fault) {
            return fault.status + " - 0";
        }
    }
}
