//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import zgrid.Request.Kind;

/**
 * A condition or a write for {@link Grid#commit(Step...)}. {@link GridMap#ifVersion}, {@link GridMap#thenSet},
 * {@link GridMap#thenDelete}, {@link GridMap#thenAdd}, {@link GridCollection#thenCall}, {@link GridQueue#thenPush} and
 * {@link Job#thenAck} create them.
 */
public final class Step {
    private static final Set<String> READS = Set.of("GET", "EXISTS", "QUERY", "HELD", "CLAIM");

    final Near.Name name;
    final Object data; // The bytes of a PUT, the words of a command, the Job of an ACK, or a number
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
        return encodedNameOf(map, map.key(key));
    }

    static Near.Name encodedNameOf(Operations<?, ?> map, byte[] key) {
        if (map.fence() != null)
            throw ZgridException.of(Status.MALFORMED, "TRANSACT",
                "a fence covers the whole transaction; use TransactionOptions.fence instead of withFence");
        return new Near.Name(map.name(), key.clone());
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

    /** The amount is a Long or a Double. initialTtl applies only to a new entry, and may be null. */
    static <K> Step add(Operations<K, ?> map, K key, Number amount, Duration initialTtl) {
        if (!Double.isFinite(amount.doubleValue()))
            throw new IllegalArgumentException("the amount must be a finite number, not " + amount);
        return new Step(amount instanceof Double ? "INCRBYFLOAT" : "INCR", nameOf(map, key), 0, amount,
            initialTtl == null ? Pack.options("px", map.px())
                : Pack.options("px", Operations.milliseconds(initialTtl, "ttl"), "newttl", true));
    }

    static Step query(Near.Name name, Object[] words) {
        return new Step("QUERY", name, 0, words, null);
    }

    static Step update(Near.Name name, Object[] words, Long ttl) {
        Object[] copy = Arrays.stream(words).map(word -> word instanceof byte[] bytes ? bytes.clone() : word).toArray();
        return new Step("UPDATE", name, 0, copy, Pack.options("px", ttl));
    }

    static Step held(Fence fence) {
        return new Step("HELD", new Near.Name(fence.map(), fence.key()), 0, fence.token(), null);
    }

    static Step claim(Near.Name name, long age, long hold) {
        return new Step("CLAIM", name, 0, age, Map.of("px", hold));
    }

    static Step releaseClaim(Near.Name name) {
        return new Step("CLAIM", name, 0, null, Map.of("release", true));
    }

    boolean isCondition() {
        return op == null;
    }

    boolean writes() {
        return op != null && !READS.contains(op);
    }

    boolean isAck() {
        return "ACK".equals(op);
    }

    boolean isGet() {
        return "GET".equals(op);
    }

    boolean usesQueue() {
        return isAck() || options != null && options.containsKey("queue");
    }

    /** Whether it determines the key's contents, whatever they were before. */
    boolean overwrites() {
        return "PUT".equals(op) || "DEL".equals(op);
    }

    private boolean isComputed() {
        return op != null && !isGet() && !overwrites() && !usesQueue();
    }

    /** The request that returns this step's result after some earlier writes to its key, and changes nothing. */
    Request readAfter(List<Step> earlier, Operations<?, ?> map) {
        int slot = Wire.slotOf(name.key());
        if (earlier.isEmpty() && READS.contains(op))
            return map.request(Kind.READ, slot, op, name.map(), name.key(), data, options);
        List<Step> steps = new ArrayList<>(earlier);
        steps.add(isGet() ? new Step(op, name, 0, null, null) : this);
        Request request = map.request(Kind.READ, slot, "PREVIEW", name.map(), name.key(), encode(steps));
        request.computes = true;
        return request;
    }

    /**
     * The TRANSACT for some steps, which the caller must send. The timeout is in milliseconds, or null for the
     * client's. The fencing token and the ticket of a {@link Claim} may be null.
     */
    static Request request(Long timeout, Long token, Long ticket, Collection<Step> steps) {
        Request request = transact(timeout, token, ticket, steps);
        Set<Job<?>> jobs = new HashSet<>();
        for (Step step : steps) if (step.data instanceof Job<?> job && jobs.add(job)) job.beginCommit();
        if (!jobs.isEmpty())
            request.observer = reply -> jobs.forEach(job -> job.endCommit(reply.status, jobs.size() == 1));
        return request;
    }

    /** Like {@link #request}, but the jobs that it acknowledges are not informed. */
    static Request transact(Long timeout, Long token, Long ticket, Collection<Step> steps) {
        Map<String, Object> options = Pack.options("fence", token, "ticket", ticket);
        Object[] value = encode(steps);
        Request request = options == null ? Request.within(timeout, Kind.READ, -1, "TRANSACT", null, null, value)
            : Request.within(timeout, Kind.READ, -1, "TRANSACT", null, null, value, options);
        request.computes = steps.stream().anyMatch(Step::isComputed);
        return request;
    }

    private static Object[] encode(Collection<Step> steps) {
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
        return new Object[] {conditions.toArray(), records.toArray()};
    }

    /** Gives whether the conditions held. Only asynchronous commits need an order among themselves. */
    static Call<Boolean> commit(TransactionOptions options, Collection<Step> steps, boolean async) {
        List<Step> all = new ArrayList<>(steps);
        if (options.fence != null) all.add(held(options.fence));
        Request request = request(options.timeout, options.token, null, all);
        if (async) request.combinable = new CommitBatch.Contents(all, options.token);
        else request.optimistic = true;
        return new Call<>(request, Step::hasCommitted);
    }

    static boolean hasCommitted(Request reply) {
        return Call.check(reply, Status.MISMATCH).status == Status.OK;
    }

    /** The well-formed rows in one part of a TRANSACT, which may also come from {@link Grid#request}. */
    private static List<Object[]> rowsOf(Object[] request, int part, int width) {
        List<Object[]> found = new ArrayList<>();
        if (request.length > 3 && request[3] instanceof Object[] parts && parts.length == 2
            && parts[part] instanceof Object[] rows)
            for (Object one : rows) if (one instanceof Object[] fields && fields.length >= width) found.add(fields);
        return found;
    }

    /** Omits HELD, which concerns a lock and not the entry of the same name. */
    private static List<Object[]> recordsOf(Object[] request) {
        List<Object[]> records = rowsOf(request, 1, 4);
        records.removeIf(fields -> "HELD".equals(fields[1]));
        return records;
    }

    /** Whether a TRANSACT waits to claim keys. */
    static boolean isClaim(Object[] request) {
        return rowsOf(request, 1, 5).stream().anyMatch(fields -> "CLAIM".equals(fields[1]) && fields[4] != null);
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
        for (Object[] fields : recordsOf(request)) if (!READS.contains(String.valueOf(fields[1]))) return Kind.WRITE;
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
