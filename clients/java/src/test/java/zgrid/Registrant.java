//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/** The Java client's registrant. tests/system/registrants.py describes its commands. */
final class Registrant {
    private final Grid grid;
    private final TableCommands tables;
    private final AtomicInteger changes = new AtomicInteger();
    private KeptEntry<String> kept;
    private FollowedTable<String, String> table;
    private String prefix;
    private LeaderObserver observer;
    private volatile Leader leader = Leader.NONE;
    private GridLock lock;
    private Job<String> job;

    private Registrant(Grid grid) {
        this.grid = grid;
        tables = new TableCommands(grid);
    }

    public static void main(String[] arguments) throws InterruptedException {
        try (Grid grid = Grid.connect(arguments[0], new ConnectOptions().lazy());
            Scanner input = new Scanner(System.in)) {
            Registrant registrant = new Registrant(grid);
            while (input.hasNextLine()) System.out.println(registrant.answer(input.nextLine().split(" ")));
        }
    }

    private Object answer(String[] words) throws InterruptedException {
        try {
            return switch (words[0]) {
                case "open" -> open(grid.map(words[1], Codec.TEXT), words[2]);
                case "start" -> start(words[1], grid.map(words[2], Codec.TEXT), words[3], time(words[4]), words[5]);
                case "wait" -> await(words[1], time(words[2])) ? Status.OK : Status.TIMEOUT;
                case "show" -> show(words[1]);
                case "upload" -> upload(words[1], words[2], Integer.parseInt(words[3]), Integer.parseInt(words[4]));
                default -> {
                    Object answer = tables.answer(List.of(words));
                    yield answer != null ? answer : report();
                }
            };
        } catch (ZgridException fault) {
            return fault.status;
        }
    }

    static Duration time(String milliseconds) {
        return Duration.ofMillis(Long.parseLong(milliseconds));
    }

    private static int statusOf(ZgridException error) {
        return error == null ? 0 : error.status;
    }

    private String open(GridMap<String, String> map, String key) {
        if (kept != null) kept.close();
        if (table != null) table.close();
        changes.set(0);
        kept = map.keep(key, "here", Duration.ofSeconds(3));
        table = map.follow("config/", change -> changes.incrementAndGet(),
            new FollowOptions().maxEntries(100).onError(error -> { }));
        return report();
    }

    private String report() {
        StringBuilder line = new StringBuilder(String.format("%s %d %s %d %d",
            kept.state() == KeptEntry.State.UP ? "up" : "down", statusOf(kept.error()),
            table.isStale() ? "stale" : "synced", statusOf(table.error()), changes.get()));
        table.forEach((key, value) -> line.append(' ').append(key).append('=').append(value));
        return line.toString();
    }

    private int start(String kind, GridMap<String, String> map, String key, Duration lease, String callbacks)
        throws InterruptedException {
        boolean throwing = callbacks.equals("throw");
        Consumer<Object> callback = event -> {
            if (!throwing) return;
            Thread.currentThread().interrupt();
            throw new Error("a callback may throw");
        };
        switch (kind) {
            case "entry" -> {
                kept = map.keep(key, "here", lease);
                if (throwing) kept.onState(callback::accept);
            }
            case "table" -> {
                FollowOptions options = new FollowOptions();
                if (!callbacks.equals("none"))
                    options.onError(callback.andThen(error -> System.err.println(key + ": " + error)));
                prefix = key;
                table = map.follow(key, callback, options);
                if (throwing) table.onState(callback::accept);
            }
            case "observer" -> {
                observer = grid.observe(key, new ElectionOptions().map(map.name()));
                Callbacks.daemon(() -> observer.forEach(next -> leader = next), "observer").start();
            }
            case "lock" -> {
                lock = map.renewingLock(key, lease, GridMap.FOREVER);
                lock.lost().thenAccept(callback);
            }
            default -> {
                job = map.queue(key).withLease(lease).withRenewal().take();
                job.lost().thenAccept(callback);
            }
        }
        return Status.OK;
    }

    private boolean await(String kind, Duration wait) throws InterruptedException {
        if (kind.equals("owned")) return tables.owned.awaitUp(wait);
        return kind.equals("entry") ? kept.awaitUp(wait) : table.awaitSynced(wait);
    }

    private String show(String kind) {
        return switch (kind) {
            case "entry" -> line(kept.state() == KeptEntry.State.UP, kept.error(), "");
            case "owned" -> line(tables.owned.state() == KeptEntry.State.UP, tables.owned.error(), "");
            case "table" -> line(!table.isStale(), table.error(), table.getOrDefault(prefix, ""));
            case "observer" -> line(leader != Leader.NONE && observer.error() == null, observer.error(),
                leader.identity());
            case "lock" -> line(!lock.isLost(), lock.error(), "");
            default -> line(!job.isLost(), job.error(), "");
        };
    }

    private static String line(boolean isUp, ZgridException error, String value) {
        return String.format("%s %d %s %s", isUp ? "up" : "down", statusOf(error), value.isEmpty() ? "-" : value,
            error == null ? "" : error.getMessage());
    }

    private int upload(String map, String key, int count, int size) {
        Map<String, byte[]> entries = new HashMap<>();
        for (int number = 0; number < count; number++) entries.put(key + number, new byte[size]);
        grid.workers.start(() -> {
            grid.map(map, Codec.BYTES).putAll(entries);
            return null;
        });
        return Status.OK;
    }
}
