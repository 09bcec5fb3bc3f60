//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Function;
import zgrid.Request.Kind;

/** A cluster, or a single server. One handle serves all threads of a program. */
public final class Grid implements AutoCloseable {
    private static final Set<String> WHOLE = Set.of("SCAN", "SIZE", "DESTROY", "HELLO", "ROUTES", "PING", "STATS",
        "CLUSTER", "ADMIN", "PUBLISH", "CHANNELS", "NUMSUB", "NUMPAT", "TRANSACT");
    private static final Set<String> READS = Set.of("GET", "EXISTS", "TTL", "TOUCH", "IDLE", "SCAN", "SIZE", "HELLO",
        "ROUTES", "PING", "STATS", "CLUSTER", "CHANNELS", "NUMSUB", "NUMPAT", "QUERY", "WAIT", "JOBS",
        "HELD", "PREVIEW");

    final Sockets sockets;
    final Background background;
    final Near near = new Near();
    final Workers workers = new Workers();
    final Holdings holdings = new Holdings();
    final Map<Load.Key, Load> loads = new ConcurrentHashMap<>();
    private final Codec<?> codec;
    private final Settings settings;
    private final Set<Subscription<?>> subscriptions = ConcurrentHashMap.newKeySet();

    private Grid(Settings settings) {
        this.settings = settings;
        codec = settings.codec();
        background = new Background(settings, near, () -> holdings.kept.forEach(Keeper::renewNow));
        sockets = background.main;
    }

    /** Connects to the servers in the variable ZGRID_SERVER, in the key file ZGRID_KEY, or on this machine. */
    public static Grid connect() {
        return connect(null);
    }

    /**
     * Returns when a server has answered; throws {@link ZgridException.Unavailable} with the reason if none does.
     *
     * @param url zgrid://host,host:port/?codec=json&amp;timeout=2; the timeout is in seconds, for each call.
     *     zgrids://user:secret@host/?ca=tls.crt and zgrids:///?key=app.key are encrypted
     */
    public static Grid connect(String url) {
        return connect(url, new ConnectOptions());
    }

    /** Like {@link #connect(String)}, with options that override those in the URL. The URL may be null. */
    public static Grid connect(String url, ConnectOptions options) {
        Grid grid = new Grid(Settings.of(url, options.overrides, System.getenv()));
        if (options.lazy) return grid;
        try {
            new Call<>(new Request(Kind.READ, -1, "PING"), Call::check).get(grid.sockets);
            return grid;
        } catch (RuntimeException | Error fault) {
            grid.close();
            throw fault;
        }
    }

    /** A map with the codec that the URL names: bytes without one. */
    @SuppressWarnings("unchecked") // The program says what its codec gives
    public <V> GridMap<String, V> map(String name) {
        return map(name, (Codec<V>) codec);
    }

    /** A map with keys of text. */
    public <V> GridMap<String, V> map(String name, Codec<V> values) {
        return map(name, Codec.TEXT, values);
    }

    /** A map with any keys. */
    public <K, V> GridMap<K, V> map(String name, Codec<K> keys, Codec<V> values) {
        if (name.isEmpty()) throw new IllegalArgumentException("the map name must not be empty");
        return new GridMap<>(new Operations<>(this, name, keys, values, null, null, null, null));
    }

    /** The queue with this key in the map "default", which is Redis database 0, with the codec that the URL names. */
    public <V> GridQueue<V> queue(String key) {
        return this.<V>map(GridQueue.DEFAULT_MAP).queue(key);
    }

    /** Like {@link #queue(String)}, with another codec. */
    public <V> GridQueue<V> queue(String key, Codec<V> values) {
        return map(GridQueue.DEFAULT_MAP, values).queue(key);
    }

    /** Waits for a lock, as long as it takes. Its lease is 30 seconds: then it is free again if this program fails. */
    public GridLock lock(String name) {
        return lock(name, GridLock.LEASE, GridMap.FOREVER);
    }

    /** Waits for a lock, but no longer than this: then it throws {@link ZgridException.Locked}. */
    public GridLock lock(String name, Duration lease, Duration wait) {
        return new GridLock(this, "locks", name.getBytes(StandardCharsets.UTF_8), lease).acquire(wait);
    }

    /**
     * Like {@link #lock(String, Duration, Duration)}, but the whole call ends after the timeout even if the server is
     * frozen. It then throws {@link ZgridException.Timeout}, or Unavailable if it knows the cause. A lock that is
     * granted later is released in the background.
     */
    public GridLock lock(String name, Duration lease, Duration wait, Duration timeout) {
        return map("locks").lock(name, lease, wait, timeout);
    }

    /** Waits for a lock that renews its lease of 30 seconds until it is closed. See {@link GridLock#lost}. */
    public GridLock renewingLock(String name) {
        return renewingLock(name, GridLock.LEASE, GridMap.FOREVER);
    }

    /** Like {@link #lock(String, Duration, Duration)}, but the lock renews its lease until it is closed. */
    public GridLock renewingLock(String name, Duration lease, Duration wait) {
        return map("locks").renewingLock(name, lease, wait);
    }

    /** Like {@link #lock(String, Duration, Duration, Duration)}, but the lock renews its lease until it is closed. */
    public GridLock renewingLock(String name, Duration lease, Duration wait, Duration timeout) {
        return map("locks").renewingLock(name, lease, wait, timeout);
    }

    /** Returns when this program is the leader. It keeps waiting while the cluster is unreachable. */
    public Leadership election(String name) {
        return election(name, new ElectionOptions());
    }

    /** Like {@link #election(String)}, with options. An interrupt ends the wait. */
    public Leadership election(String name, ElectionOptions options) {
        return Leadership.win(this, name, options);
    }

    /** The current leader of an election, or {@link Leader#NONE}. */
    public Leader leader(String name) {
        return leader(name, new ElectionOptions());
    }

    /** Like {@link #leader(String)}, for an election in another map. */
    public Leader leader(String name, ElectionOptions options) {
        return Leader.parse(name, map(options.map, Codec.TEXT).get(name));
    }

    /** Follows an election without taking part. */
    public LeaderObserver observe(String name) {
        return observe(name, new ElectionOptions());
    }

    /** Like {@link #observe(String)}, for an election in another map. */
    public LeaderObserver observe(String name, ElectionOptions options) {
        return new LeaderObserver(map(options.map, Codec.TEXT), name);
    }

    /**
     * Runs a function as a strictly serializable transaction over any keys and maps, and returns its result. It runs
     * again if another client has changed a key that it has read, so it should have no other side effects. Writes are
     * buffered, and are applied together and exactly once. If the function throws, nothing is written, and the
     * exception reaches the caller, unless the function may have seen an inconsistent state; then it runs again.
     * After 30 seconds of conflicts, {@link ZgridException.Conflict} is thrown.
     */
    public <T> T transact(Function<Transaction, T> function) {
        return transact(new TransactionOptions(), function);
    }

    /** Like {@link #transact(Function)}, with a {@link TransactionOptions#timeout} for the whole call. */
    public <T> T transact(Duration timeout, Function<Transaction, T> function) {
        return transact(new TransactionOptions().timeout(timeout), function);
    }

    /** Like {@link #transact(Function)}, with a fence or a timeout. */
    public <T> T transact(TransactionOptions options, Function<Transaction, T> function) {
        return Transaction.run(this, sockets::ask, options.copy(), function);
    }

    /** Like {@link #transact(Function)}. The function runs on one of the client's threads. */
    public <T> CompletableFuture<T> transactAsync(Function<Transaction, T> function) {
        return transactAsync(new TransactionOptions(), function);
    }

    /** Like {@link #transactAsync(Function)}, with options. The timeout starts when a thread is free. */
    public <T> CompletableFuture<T> transactAsync(TransactionOptions options, Function<Transaction, T> function) {
        TransactionOptions copy = options.copy();
        return workers.start(() -> Transaction.run(this, sockets::ask, copy, function));
    }

    /** Applies all writes, atomically and exactly once, if all conditions hold. Returns whether they held. */
    public boolean commit(Step... steps) {
        return commit(new TransactionOptions(), steps);
    }

    /** Like {@link #commit(Step...)}, with a timeout of its own. */
    public boolean commit(Duration timeout, Step... steps) {
        return commit(new TransactionOptions().timeout(timeout), steps);
    }

    /** Like {@link #commit(Step...)}, with a fence or a timeout. */
    public boolean commit(TransactionOptions options, Step... steps) {
        return Step.commit(options, List.of(steps), false).get(sockets);
    }

    /** Like {@link #commit(Step...)}, with a future. */
    public CompletableFuture<Boolean> commitAsync(Step... steps) {
        return commitAsync(new TransactionOptions(), steps);
    }

    /** Like {@link #commit(TransactionOptions, Step...)}, with a future. */
    public CompletableFuture<Boolean> commitAsync(TransactionOptions options, Step... steps) {
        return Step.commit(options, List.of(steps), true).start(sockets);
    }

    /** The current state of the connection. */
    public ConnectionState state() {
        return sockets.states.current();
    }

    /**
     * Calls back with the current state, and then with every change, until the returned action is run. The calls are
     * made in order on a thread of their own. The callback may block, throw or use the client.
     */
    public Runnable onState(Consumer<ConnectionState> callback) {
        return sockets.states.add(callback);
    }

    private <V> Call<Long> publishing(String channel, V message, Codec<V> with) {
        Object[] record = {"PUBLISH", null, channel.getBytes(StandardCharsets.UTF_8), Operations.encode(with, message)};
        return new Call<>(new Request(Kind.UNGUARDED, -1, record), reply -> (Long) Call.check(reply).value);
    }

    /** Sends a message to all subscribers, with the codec of the URL; returns their number. */
    @SuppressWarnings("unchecked") // As the codec finds out
    public long publish(String channel, Object message) {
        return publish(channel, message, (Codec<Object>) codec);
    }

    /** Sends a message to all subscribers; returns their number. */
    public <V> long publish(String channel, V message, Codec<V> with) {
        return publishing(channel, message, with).get(sockets);
    }

    /** Sends a message to all subscribers; gives their number. */
    public <V> CompletableFuture<Long> publishAsync(String channel, V message, Codec<V> with) {
        return publishing(channel, message, with).start(sockets);
    }

    /** Returns when all members know of it. Names with * ? or [ are patterns. */
    public <V> Subscription<V> subscribe(Codec<V> with, String... channels) {
        Subscription<V> subscription = new Subscription<>(with, new Publishers(sockets, settings), settings,
            sockets.resolver, channels);
        subscriptions.removeIf(Subscription::isClosed);
        subscriptions.add(subscription);
        try {
            return subscription.start(settings.timeout());
        } catch (ZgridException.Unavailable fault) {
            Cause mismatch = sockets.mismatch();
            throw mismatch == null ? fault : ZgridException.from(Status.CLUSTER_MISMATCH, "SUBSCRIBE", mismatch);
        }
    }

    /**
     * The reply to {@link #request}, as it is: null, Boolean, Long, Double, String, byte[], Object[] and Map.
     *
     * @param status its number
     * @param value the value
     * @param version of the entry, or 0
     * @param meta what else the server says
     */
    public record Reply(int status, Object value, long version, Map<?, ?> meta) {
    }

    /** Any operation of the protocol. map, key, value and options may be null. */
    public Reply request(String op, String map, byte[] key, Object value, Map<String, ?> options) {
        boolean whole = WHOLE.contains(op);
        Kind kind = READS.contains(op) ? Kind.READ : whole ? Kind.UNGUARDED
            : op.equals("LOCK") ? Kind.WAITS : Kind.WRITE;
        near.clear();
        Map<String, ?> given = options == null ? Map.of() : options;
        Request request = new Request(kind, key == null || whole ? -1 : Wire.slotOf(key), op, map, key, value, given);
        sockets.ask(request);
        if (request.status == Status.CLOSED) throw Call.failure(request);
        Map<?, ?> meta = request.meta == null ? Map.of() : request.meta;
        return new Reply(request.status, request.value, request.version, meta);
    }

    /**
     * Gives pending requests up to the client's timeout to finish, and disconnects. Renewing locks and jobs,
     * leaderships, and jobs that the program has not seen are released; other locks and jobs keep their leases. Kept
     * entries are deleted, and followed tables are closed. New calls, and those that wait for a lock, a job or a
     * change, fail with {@link ZgridException.Closed}.
     */
    @Override
    public void close() {
        subscriptions.forEach(Subscription::close);
        sockets.beginClose();
        loads.values().forEach(Load::abort);
        holdings.giveBack(sockets);
        background.close();
    }
}
