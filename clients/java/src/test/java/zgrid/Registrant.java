//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.Scanner;
import java.util.concurrent.atomic.AtomicInteger;

/** The Java client's part in tests/system/check_client_registry.py, which describes its commands. */
final class Registrant {
    private Registrant() {
    }

    private static int statusOf(ZgridException error) {
        return error == null ? 0 : error.status;
    }

    public static void main(String[] arguments) {
        KeptEntry<String> kept = null;
        FollowedTable<String, String> table = null;
        AtomicInteger changes = new AtomicInteger();
        try (Grid grid = Grid.connect(arguments[0]); Scanner input = new Scanner(System.in)) {
            while (input.hasNextLine()) {
                String[] words = input.nextLine().split(" ");
                if (words[0].equals("open")) {
                    if (kept != null) kept.close();
                    if (table != null) table.close();
                    changes.set(0);
                    GridMap<String, String> map = grid.map(words[1], Codec.TEXT);
                    kept = map.keep(words[2], "here", Duration.ofSeconds(3));
                    table = map.follow("config/", change -> changes.incrementAndGet(),
                        new FollowOptions().maxEntries(100).onError(error -> { }));
                }
                StringBuilder line = new StringBuilder(String.format("%s %d %s %d %d",
                    kept.state() == KeptEntry.State.UP ? "up" : "down", statusOf(kept.error()),
                    table.isStale() ? "stale" : "synced", statusOf(table.error()), changes.get()));
                table.forEach((key, value) -> line.append(' ').append(key).append('=').append(value));
                System.out.println(line);
            }
        }
    }
}
