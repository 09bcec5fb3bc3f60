//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/**
 * An entry that lives as long as this program renews it; see {@link GridMap#keep}. It is restored if it lapses, and
 * deleted when it is closed. It retries whatever an operator can undo, and has no thread of its own.
 *
 * @param <V> the value
 */
public final class KeptEntry<V> implements AutoCloseable {
    /** The state of a kept entry. All states except DOWN and UP are final. */
    public enum State {
        /** The entry has not been stored yet, has lapsed, or has not been renewed for a whole TTL. */
        DOWN,
        /** The entry is stored and is being renewed. */
        UP,
        /** A newer owner or another write has replaced the entry. */
        REPLACED,
        /** The name was not free, or the request is malformed; {@link KeptEntry#error} says which. */
        FAILED,
        /** The entry or its client has been closed. */
        CLOSED
    }

    private final Object key;
    private final Codec<V> codec;
    private final ValueKeeper keeper;

    <K> KeptEntry(Operations<K, V> operations, K key, V value, KeepOptions options) {
        this.key = key;
        codec = operations.values();
        keeper = new ValueKeeper(operations, operations.key(key), Operations.encode(codec, value).clone(), options);
    }

    KeptEntry<V> start() {
        keeper.start();
        return this;
    }

    /** Implements {@link GridMap#claim}. Each name is tried until it is held, or is known to be taken. */
    static <K, V> KeptEntry<V> claim(Operations<K, V> operations, List<? extends K> names, V value, Duration ttl,
                                     Duration timeout) throws InterruptedException {
        if (names.isEmpty()) throw new IllegalArgumentException("claim needs at least one name");
        KeepOptions options = new KeepOptions().ttl(ttl).ifFree();
        long deadline = Operations.deadlineAfter(timeout);
        for (K name : names) {
            KeptEntry<V> entry = new KeptEntry<>(operations, name, value, options);
            if (entry.tryClaim(deadline)) return entry;
        }
        throw new ZgridException.NameTaken("KEEP " + Call.quote(operations.name()) + ": every name in the list is "
            + "taken; add names, or wait until one is free (EXISTS)");
    }

    private boolean tryClaim(long deadline) throws InterruptedException {
        boolean held = false;
        keeper.expectTaken();
        keeper.start();
        try {
            held = awaitUp(Duration.ofMillis(deadline - Sockets.now()));
            if (held) return true;
            ZgridException reason = error();
            throw ZgridException.of(Status.TIMEOUT, keeper.describeWrite(), "no name was claimed in time"
                + (reason == null ? "" : "; the last failure was " + reason.getMessage()));
        } catch (ZgridException.NameTaken | ZgridException.Replaced taken) {
            return false;
        } finally {
            if (!held) keeper.beginClose();
        }
    }

    /** The entry's key, as the program has passed it. After {@link GridMap#claim}, it is the name that was free. */
    public Object key() {
        return key;
    }

    /**
     * The owner's token, or 0 until the entry is first stored. With {@link KeepOptions#ifFree}, it changes after a
     * lapse, and each owner of the key has a larger one than those before.
     */
    public long token() {
        return keeper.token();
    }

    /**
     * The condition that the entry is still kept with its present token, for {@link TransactionOptions#fence(Fence)}.
     * It throws {@link ZgridException.Fenced} if the entry has never been stored.
     */
    public Fence fence() {
        return keeper.fence();
    }

    /** The current state. It is computed from the clock, so it is also correct right after a pause of the program. */
    public State state() {
        return keeper.state();
    }

    /** The latest failure, or null. One that is retried is cleared by success; a rejected value by the next set. */
    public ZgridException error() {
        return keeper.error();
    }

    /**
     * Calls back with the current state, and then with every change, until the returned action is run. The calls are
     * made in order on one of the client's threads.
     */
    public Runnable onState(Consumer<State> callback) {
        return keeper.onState(callback);
    }

    /**
     * Waits until the entry is UP, and returns false if the time runs out. In a final state, it throws the reason. It
     * also throws a rejection, such as a missing permission, if the entry has never been up. The entry then keeps
     * retrying until it is closed.
     */
    public boolean awaitUp(Duration wait) throws InterruptedException {
        return keeper.awaitUp(() -> true, wait);
    }

    /**
     * Changes the value in the background, even while the entry is DOWN. The future completes once this value or a
     * later one is stored. If the value is too large, the future fails and the old value is still kept. It also fails
     * whenever {@link #awaitUp} would throw.
     */
    public CompletableFuture<Void> set(V newValue) {
        return keeper.set(Operations.encode(codec, newValue).clone());
    }

    /**
     * Deletes the entry if this program still owns it, and waits for that for up to the client's timeout. An interrupt
     * ends the wait, but not the deletion. If the cluster is unreachable, the entry lapses after its TTL.
     */
    @Override
    public void close() {
        keeper.close();
    }
}
