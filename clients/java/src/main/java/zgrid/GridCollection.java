//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import zgrid.Request.Kind;

/**
 * A hash, list, set or sorted set under one key, for any number of threads. It uses its map's codec, TTL, fence and
 * timeout. Each call is one atomic request. A missing key is an empty collection, and a key of another type causes
 * {@link ZgridException.Refused}. Two elements are equal if their encoded forms are.
 *
 * @param <V> the elements
 */
public abstract class GridCollection<V> {
    private static final Set<String> QUERIES = Set.of(("HGET HMGET HEXISTS HSTRLEN HLEN HGETALL HKEYS HVALS HRANDFIELD "
        + "HSCAN LLEN LRANGE LINDEX LPOS ISQUEUE SISMEMBER SMISMEMBER SCARD SMEMBERS SRANDMEMBER SSCAN ZCARD ZSCORE "
        + "ZMSCORE ZRANK ZREVRANK ZCOUNT ZLEXCOUNT ZRANGE ZREVRANGE ZRANGEBYSCORE ZREVRANGEBYSCORE ZRANGEBYLEX "
        + "ZREVRANGEBYLEX ZRANDMEMBER ZSCAN XLEN XRANGE XREVRANGE XINFO XAFTER XREADY XPENDING "
        + "GETBIT BITCOUNT BITPOS PFCOUNT").split(" "));

    private final Operations<?, V> map;
    private final byte[] key;
    private Transaction transaction; // null unless this object serves a TransactionCollection

    GridCollection(Operations<?, V> map, byte[] key) {
        this.map = map;
        this.key = key.clone();
    }

    /** The number of elements. */
    public abstract long size();

    /** Whether there are no elements. */
    public boolean isEmpty() {
        return size() == 0;
    }

    /**
     * Runs any Redis command of this type, without the key: {@code call("ZCOUNT", "(1", 5)}. The codec is not used.
     * Arguments are strings, numbers or byte arrays. The result is null, a Long, Double, String, byte[] or Object[].
     */
    public Object call(String command, Object... arguments) {
        if (transaction == null) return prepare(command, arguments).get(map.grid().sockets);
        if (!isQuery(command)) return transaction.evaluateAndWrite(map, thenCall(command, arguments));
        return transaction.evaluate(map, Step.query(Step.encodedNameOf(map, key), wordsOf(command, arguments)));
    }

    /** Like {@link #call}, with a future. */
    public CompletableFuture<Object> callAsync(String command, Object... arguments) {
        return prepare(command, arguments).start(map.grid().sockets);
    }

    /** For {@link Grid#commit(Step...)}: runs a command that writes, as in {@link #call}, if the conditions hold. */
    public Step thenCall(String command, Object... arguments) {
        if (isQuery(command)) throw new IllegalArgumentException(command + " only reads, but a write is needed here");
        return Step.update(Step.encodedNameOf(map, key), wordsOf(command, arguments), map.px());
    }

    /** Makes all further calls part of a transaction. */
    void join(Transaction attempt) {
        transaction = attempt;
    }

    static boolean isQuery(String command) {
        return QUERIES.contains(command.toUpperCase(Locale.ROOT));
    }

    private static Object[] wordsOf(String command, Object[] arguments) {
        Object[] words = new Object[arguments.length + 1];
        words[0] = command.toUpperCase(Locale.ROOT);
        for (int at = 0; at < arguments.length; at++) words[at + 1] = wordOf(arguments[at]);
        return words;
    }

    private Call<Object> prepare(String command, Object[] arguments) {
        Object[] words = wordsOf(command, arguments);
        boolean reads = QUERIES.contains(words[0]);
        Long ttl = reads ? null : map.px();
        Map<String, Object> options = Pack.options("px", ttl, "fence", map.fence());
        return new Call<>(map.request(reads ? Kind.READ : Kind.WRITE, Wire.slotOf(key), reads ? "QUERY" : "UPDATE",
            map.name(), key, words, options), reply -> Call.check(reply).value);
    }

    private static Object wordOf(Object argument) {
        if (argument instanceof byte[] || argument instanceof String) return argument;
        if (argument instanceof Number) return argument.toString().replace("Infinity", "inf");
        throw new IllegalArgumentException("an argument must be a String, Number or byte[], not " + argument);
    }

    long number(String command, Object... arguments) {
        return (Long) call(command, arguments);
    }

    byte[] encode(V value) {
        return Operations.encode(map.values(), value);
    }

    Object[] encodeAll(Collection<? extends V> values) {
        return values.stream().map(this::encode).toArray();
    }

    V decode(Object data) {
        return Operations.decode(map.values(), data);
    }

    List<V> decodeAll(Object reply) {
        return reply == null ? List.of() : Arrays.stream((Object[]) reply).map(this::decode).toList();
    }
}
