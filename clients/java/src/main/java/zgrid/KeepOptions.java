//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;

/** Options for {@link GridMap#keep(Object, Object, KeepOptions)} and {@link GridMap#own(Object, KeepOptions)}. */
public final class KeepOptions {
    long ttl = 10_000; // In milliseconds
    boolean ifFree;

    /** How long the entry outlives its last renewal: between 100 ms and one hour. The default is 10 seconds. */
    public KeepOptions ttl(Duration time) {
        if (time.compareTo(Duration.ofMillis(100)) < 0 || time.compareTo(Duration.ofHours(1)) > 0)
            throw new IllegalArgumentException("ttl must be between 100 ms and one hour, not " + time);
        ttl = time.toMillis();
        return this;
    }

    /**
     * Takes the key only if it is free, and otherwise ends as FAILED with {@link ZgridException.NameTaken}. After a
     * lapse, the entry gets a new token, or ends as REPLACED if the key is taken.
     */
    public KeepOptions ifFree() {
        ifFree = true;
        return this;
    }
}
