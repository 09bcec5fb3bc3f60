//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import zgrid.Request.Kind;

/** What a map asks the servers for, and what their replies mean. Blocking maps and those with futures share it. */
record Operations<K, V>(Grid grid, String name, Codec<K> keys, Codec<V> values, Long px, Long fence, Long near,
                        Long timeout) {
    static final Duration FOREVER = Duration.ofSeconds(Long.MAX_VALUE);

    static long milliseconds(Duration time, String what) {
        if (time.isNegative() || time.isZero())
            throw new IllegalArgumentException(what + " must be more than 0, not " + time);
        if (time.compareTo(Duration.ofDays(36500)) > 0)
            throw new IllegalArgumentException(what + " must be at most 100 years, not " + time);
        return Math.max(1, time.toMillis());
    }

    /** The time at which a call with this timeout must end. */
    static long deadlineAfter(Duration timeout) {
        return FOREVER.equals(timeout) ? Machine.NEVER : Sockets.now() + milliseconds(timeout, "timeout");
    }

    static <T> byte[] encode(Codec<T> codec, T value) {
        Objects.requireNonNull(value, "the value must not be null");
        try {
            return Objects.requireNonNull(codec.encode(value), "the codec returned null");
        } catch (Exception fault) {
            throw new ZgridException.CodecError("the codec " + codec.name() + " cannot store this value: " + fault,
                fault);
        }
    }

    static <T> T decode(Codec<T> codec, Object data) {
        if (data == null) return null;
        try {
            return codec.decode((byte[]) data);
        } catch (Exception fault) {
            throw new ZgridException.CodecError("the codec " + codec.name() + " cannot decode this value: " + fault,
                fault);
        }
    }

    byte[] key(K key) {
        return encode(keys, Objects.requireNonNull(key, "the key must not be null"));
    }

    Request request(Kind kind, int slot, Object... record) {
        return Request.within(timeout, kind, slot, record);
    }

    private <T> Call<T> read(String op, K key, Function<Request, T> read) {
        byte[] data = key(key);
        int slot = Wire.slotOf(data);
        return new Call<>(fence == null ? request(Kind.READ, slot, op, name, data)
            : request(Kind.READ, slot, op, name, data, null, Map.of("fence", fence)), read);
    }

    private <T> Call<T> write(String op, K key, Object value, Map<String, Object> options, Function<Request, T> read) {
        byte[] data = key(key);
        grid.near.forget(name, data);
        int slot = Wire.slotOf(data);
        return new Call<>(options == null ? request(Kind.WRITE, slot, op, name, data, value)
            : request(Kind.WRITE, slot, op, name, data, value, options), read);
    }

    private Map<String, Object> times() {
        return px == null && fence == null ? null : Pack.options("px", px, "fence", fence);
    }

    private static boolean done(Request reply) {
        return Call.check(reply, Status.NOTFOUND).status == Status.OK;
    }

    private V value(Request reply) {
        return done(reply) ? decode(values, reply.value) : null;
    }

    Call<V> get(K key) {
        if (near == null || fence != null) return read("GET", key, this::value);
        byte[] data = key(key);
        Request kept = grid.near.find(name, data, Sockets.now(), near);
        if (kept != null) return new Call<>(kept, this::ownValue);
        Request request = request(Kind.READ, Wire.slotOf(data), "GET", name, data, null, Map.of("track", true));
        request.stamp = grid.near.stamp(data);
        return new Call<>(request, this::ownValue);
    }

    /** The program may change what it gets. */
    private V ownValue(Request reply) {
        return done(reply) ? decode(values, reply.value instanceof byte[] data ? data.clone() : reply.value) : null;
    }

    Call<Boolean> contains(K key) {
        return read("EXISTS", key, Operations::done);
    }

    Call<Versioned<V>> entry(K key) {
        return read("GET", key, reply -> done(reply) ? new Versioned<>(decode(values, reply.value), reply.version)
            : new Versioned<>(null, 0));
    }

    Call<Void> set(K key, V value) {
        return write("PUT", key, encode(values, value), times(), reply -> {
            Call.check(reply);
            return null;
        });
    }

    /** false: there is one. */
    Call<Boolean> add(K key, V value) {
        return write("PUT", key, encode(values, value), Pack.options("px", px, "fence", fence, "nx", true),
            reply -> Call.check(reply, Status.EXISTS).status == Status.OK);
    }

    /** Reads a key. If it is missing, the reply's version is a ticket for storeLoaded. */
    Call<Request> beginLoad(byte[] key) {
        grid.near.forget(name, key);
        return new Call<>(request(Kind.READ, Wire.slotOf(key), "GET", name, key, null,
            Pack.options("fence", fence, "load", true)), reply -> Call.check(reply, Status.NOTFOUND));
    }

    /** Gives the value that is stored afterward, or null if the key was stored or deleted since the ticket. */
    Call<byte[]> storeLoaded(K key, byte[] data, long ticket) {
        return write("PUT", key, data,
            Pack.options("px", px, "fence", fence, "load", true, "ifversion", Pack.unsigned(ticket)),
            reply -> unlessOther(reply) ? data : null);
    }

    Call<V> exchange(K key, V value) {
        return write("GETPUT", key, encode(values, value), times(), reply -> decode(values, Call.check(reply).value));
    }

    /** The new version; null if the entry has another version than this. It keeps its time to live. */
    Call<Long> swap(K key, V value, long version) {
        Map<String, Object> options = Pack.options("px", px, "keepttl", px == null ? true : null, "fence", fence,
            "ifversion", version);
        return write("PUT", key, encode(values, value), options, reply -> unlessOther(reply) ? reply.version : null);
    }

    private static boolean unlessOther(Request reply) {
        return Call.check(reply, Status.NOTFOUND, Status.EXISTS, Status.MISMATCH).status == Status.OK;
    }

    Call<Long> replace(K key, V value, long version) {
        Map<String, Object> options = Pack.options("px", px, "fence", fence, "ifversion", version);
        return write("PUT", key, encode(values, value), options, reply -> Call.check(reply).version);
    }

    Call<Boolean> remove(K key) {
        return write("DEL", key, null, Pack.options("fence", fence), Operations::done);
    }

    Call<Boolean> remove(K key, long version) {
        return write("DEL", key, null, Pack.options("fence", fence, "ifversion", version), Operations::unlessOther);
    }

    Call<V> take(K key) {
        return write("GETDEL", key, null, Pack.options("fence", fence), this::value);
    }

    /** initialTtl applies only to a new entry, and may be null. */
    private Map<String, Object> counting(Duration initialTtl) {
        return initialTtl == null ? times() : Pack.options("px", milliseconds(initialTtl, "ttl"), "fence", fence,
            "newttl", true);
    }

    Call<Long> increment(K key, long amount, Duration initialTtl) {
        return write("INCR", key, amount, counting(initialTtl), reply -> (Long) Call.check(reply).value);
    }

    Call<Double> increment(K key, double amount, Duration initialTtl) {
        return write("INCRBYFLOAT", key, amount, counting(initialTtl), reply -> {
            Object sum = Call.check(reply).value;
            return sum instanceof Number number ? number.doubleValue()
                : Double.parseDouble(sum instanceof byte[] data ? Wire.latin(data, 0, data.length) : sum.toString());
        });
    }

    Call<Long> append(K key, byte[] data) {
        return write("APPEND", key, data, Pack.options("fence", fence), reply -> (Long) Call.check(reply).value);
    }

    Call<Duration> ttl(K key) {
        return read("TTL", key, reply -> !done(reply) ? null
            : (Long) reply.value < 0 ? FOREVER : Duration.ofMillis((Long) reply.value));
    }

    Call<Boolean> expire(K key, Duration ttl) {
        return FOREVER.equals(ttl) ? write("PERSIST", key, null, Pack.options("fence", fence), Operations::done)
            : write("PEXPIRE", key, milliseconds(ttl, "ttl"), Pack.options("fence", fence), Operations::done);
    }

    Call<Boolean> touch(K key) {
        return read("TOUCH", key, Operations::done);
    }

    Call<Long> size() {
        return new Call<>(request(Kind.READ, -1, "SIZE", name), reply -> (Long) Call.check(reply).value);
    }

    Call<Void> clear() {
        grid.near.clear();
        return new Call<>(request(Kind.UNGUARDED, -1, "DESTROY", name), reply -> {
            Call.check(reply);
            return null;
        });
    }

    @Override
    public String toString() {
        return "zgrid map " + name;
    }
}
