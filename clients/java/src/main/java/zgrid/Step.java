//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import zgrid.Request.Kind;

/**
 * A condition or a write for {@link Grid#commit(Step...)}. {@link GridMap#ifVersion}, {@link GridMap#thenSet},
 * {@link GridMap#thenDelete}, {@link GridQueue#thenPush} and {@link Job#thenAck} create them.
 */
public final class Step {
    final Near.Name name;
    final Object data; // The bytes of a PUT, the words of an UPDATE, or the Job of an ACK
    private final String op; // null for a condition
    private final long version;
    private final Map<String, Object> options;

    private Step(String op, Near.Name name, long version, Object data, Map<String, Object> options) {
        this.op = op;
        this.name = name;
        this.version = version;
        this.data = data;
        this.options = options;
    }

    static <K> Near.Name nameOf(Operations<K, ?> map, K key) {
        if (map.fence() != null)
            throw ZgridException.of(Status.MALFORMED, "TRANSACT",
                "a fence covers the whole transaction; use TransactionOptions.fence instead of withFence");
        return new Near.Name(map.name(), map.key(key).clone());
    }

    static Step condition(Near.Name name, long version) {
        return new Step(null, name, version, null, null);
    }

    static Step get(Near.Name name) {
        return new Step("GET", name, 0, null, Map.of("watch", true));
    }

    static <K, V> Step put(Operations<K, V> map, K key, V value) {
        return new Step("PUT", nameOf(map, key), 0, Operations.encode(map.values(), value).clone(),
            Pack.options("px", map.px()));
    }

    static Step delete(Near.Name name) {
        return new Step("DEL", name, 0, null, null);
    }

    static Step push(Near.Name queue, byte[] value, Long delay) {
        return new Step("UPDATE", queue, 0, new Object[] {"RPUSH", value}, Pack.options("queue", true, "delay", delay));
    }

    static Step ack(Near.Name queue, Job<?> job) {
        return new Step("ACK", queue, 0, job, null);
    }

    boolean usesQueue() {
        return "UPDATE".equals(op) || "ACK".equals(op);
    }

    /** The TRANSACT for some steps. The timeout is in milliseconds, or null for the client's. The fence may be null. */
    static Request request(Long timeout, Long fence, Collection<Step> steps) {
        Set<List<Object>> receipts = new HashSet<>();
        List<Object> conditions = new ArrayList<>();
        List<Object> records = new ArrayList<>();
        for (Step step : steps) {
            Near.Name name = step.name;
            if (step.data instanceof Job<?> job && !receipts.add(List.of(name, job.receipt()))) continue;
            if (step.op == null) conditions.add(new Object[] {name.map(), name.key(), Pack.unsigned(step.version)});
            else records.add(new Object[] {records.size() + 1, step.op, name.map(), name.key(),
                step.data instanceof Job<?> job ? job.receipt() : step.data,
                step.options == null ? Map.of() : step.options});
        }
        Object[] value = {conditions.toArray(), records.toArray()};
        if (fence == null && steps.stream().noneMatch(Step::usesQueue))
            return Request.within(timeout, Kind.READ, -1, "TRANSACT", null, null, value);
        return Request.within(timeout, Kind.READ, -1, "TRANSACT", null, null, value,
            Pack.options("fence", fence, "must", Release.requiredIf(true)));
    }

    /** Gives whether the conditions held. */
    static Call<Boolean> commit(TransactionOptions options, Collection<Step> steps) {
        return new Call<>(request(options.timeout, options.fence, steps), reply -> conclude(reply, steps));
    }

    /** Returns whether a commit succeeded, and if so marks the jobs that it acknowledged as finished. */
    static boolean conclude(Request reply, Collection<Step> steps) {
        if (Call.check(reply, Status.MISMATCH).status != Status.OK) return false;
        for (Step step : steps) if (step.data instanceof Job<?> job) job.markFinished();
        return true;
    }

    /** The well-formed rows in one part of a TRANSACT, which may also come from {@link Grid#request}. */
    private static List<Object[]> rowsOf(Object[] request, int part, int width) {
        List<Object[]> found = new ArrayList<>();
        if (request.length > 3 && request[3] instanceof Object[] parts && parts.length == 2
            && parts[part] instanceof Object[] rows)
            for (Object one : rows) if (one instanceof Object[] fields && fields.length >= width) found.add(fields);
        return found;
    }

    private static List<Object[]> recordsOf(Object[] request) {
        return rowsOf(request, 1, 4);
    }

    private static Near.Name nameAt(Object[] fields, int at) {
        return new Near.Name(
            fields[at] instanceof byte[] map ? new String(map, StandardCharsets.UTF_8) : String.valueOf(fields[at]),
            fields[at + 1] instanceof byte[] key ? key
                : String.valueOf(fields[at + 1]).getBytes(StandardCharsets.UTF_8));
    }

    /** The keys of a TRANSACT's conditions and records. */
    static Set<Near.Name> keysOf(Object[] request) {
        Set<Near.Name> keys = new LinkedHashSet<>();
        for (Object[] fields : rowsOf(request, 0, 2)) keys.add(nameAt(fields, 0));
        for (Object[] fields : recordsOf(request)) keys.add(nameAt(fields, 2));
        return keys;
    }

    /** A TRANSACT needs a session only if it writes. */
    static Kind kindOf(Object[] request) {
        for (Object[] fields : recordsOf(request)) if (!"GET".equals(fields[1])) return Kind.WRITE;
        return Kind.READ;
    }

    /** Drops the keys of a TRANSACT from the near cache, so that later reads are at least as new. */
    static void invalidate(Near near, Object[] request) {
        for (Object[] fields : recordsOf(request)) {
            Near.Name name = nameAt(fields, 2);
            near.forget(name.map(), name.key());
        }
    }
}
