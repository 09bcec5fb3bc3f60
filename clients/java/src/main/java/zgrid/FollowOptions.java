//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Objects;
import java.util.function.Consumer;

/** Options for {@link GridMap#follow(Object, Consumer, FollowOptions)} and {@link FollowBuilder#options}. */
public final class FollowOptions {
    long maxEntries = 1_000_000;
    long maxBytes = 1L << 30;
    Consumer<? super ZgridException> onError; // null stands for the log

    /** The most entries that the table may hold. A hash counts as one. The default is 1,000,000. */
    public FollowOptions maxEntries(long count) {
        maxEntries = positive(count, "maxEntries");
        return this;
    }

    /** The most bytes of encoded keys, fields and values that the table may hold. The default is 1 GiB. */
    public FollowOptions maxBytes(long bytes) {
        maxBytes = positive(bytes, "maxBytes");
        return this;
    }

    /**
     * Receives a {@link ZgridException.CodecError} for each entry or row that is left out, each failure other than an
     * outage once while it is retried, and the error that ends the table. By default, they are logged as warnings to
     * the System.Logger "zgrid".
     */
    public FollowOptions onError(Consumer<? super ZgridException> callback) {
        onError = Objects.requireNonNull(callback, "the callback must not be null");
        return this;
    }

    FollowOptions copy() {
        FollowOptions copy = new FollowOptions().maxEntries(maxEntries).maxBytes(maxBytes);
        copy.onError = onError;
        return copy;
    }

    private static long positive(long limit, String name) {
        if (limit <= 0) throw new IllegalArgumentException(name + " must be more than 0, not " + limit);
        return limit;
    }
}
