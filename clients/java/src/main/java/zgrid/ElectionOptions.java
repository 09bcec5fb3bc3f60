//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.Objects;

/** Options for {@link Grid#election(String, ElectionOptions)}. Observers use only the map. */
public final class ElectionOptions {
    String identity;
    String map = "elections";
    Duration lease = Duration.ofSeconds(10);
    Duration limit = GridMap.FOREVER;
    Duration timeout = GridMap.FOREVER;

    /** The name under which observers see this leader. The default is "host:pid". */
    public ElectionOptions identity(String name) {
        identity = name;
        return this;
    }

    /** The map that holds the election's lock and its leader's record. The default is "elections". */
    public ElectionOptions map(String name) {
        map = Objects.requireNonNull(name, "the map name must not be null");
        return this;
    }

    /** How long it takes to replace a leader that has died. The default is 10 seconds. */
    public ElectionOptions lease(Duration time) {
        lease = Duration.ofMillis(Operations.milliseconds(time, "lease"));
        return this;
    }

    /** Limits the whole call, as in {@link Grid#lock(String, Duration, Duration, Duration)}. There is no default. */
    public ElectionOptions timeout(Duration time) {
        timeout = Objects.requireNonNull(time, "the timeout must not be null");
        return this;
    }

    /** How long to wait before {@link ZgridException.Locked} is thrown. The default is forever. */
    public ElectionOptions waitAtMost(Duration time) {
        limit = Objects.requireNonNull(time, "the time must not be null");
        return this;
    }
}
