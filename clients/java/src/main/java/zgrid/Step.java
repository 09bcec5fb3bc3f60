//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import zgrid.Request.Kind;

/**
 * A condition or a write for {@link Grid#commit(Step...)}. {@link GridMap#ifVersion}, {@link GridMap#thenSet} and
 * {@link GridMap#thenDelete} create them.
 */
public final class Step {
    final Near.Name name;
    final byte[] data; // null unless this is a PUT
    private final String op; // null for a condition
    private final long version;
    private final Map<String, Object> options;

    private Step(String op, Near.Name name, long version, byte[] data, Map<String, Object> options) {
        this.op = op;
        this.name = name;
        this.version = version;
        this.data = data;
        this.options = options;
    }

    static <K> Near.Name nameOf(Operations<K, ?> map, K key) {
        if (map.fence() != null)
            throw ZgridException.of(Status.MALFORMED, "TRANSACT",
                "a transaction cannot carry a fencing token; use the map without withFence");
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

    /** The TRANSACT for some steps. The timeout is in milliseconds, or null for the client's. */
    static Request request(Long timeout, Collection<Step> steps) {
        List<Object> conditions = new ArrayList<>();
        List<Object> records = new ArrayList<>();
        for (Step step : steps) {
            Near.Name name = step.name;
            if (step.op == null) conditions.add(new Object[] {name.map(), name.key(), Pack.unsigned(step.version)});
            else records.add(new Object[] {records.size() + 1, step.op, name.map(), name.key(), step.data,
                step.options == null ? Map.of() : step.options});
        }
        return Request.within(timeout, Kind.READ, -1, "TRANSACT", null, null,
            new Object[] {conditions.toArray(), records.toArray()});
    }

    /** Gives whether the conditions held. */
    static Call<Boolean> commit(Long timeout, Collection<Step> steps) {
        return new Call<>(request(timeout, steps), reply -> Call.check(reply, Status.MISMATCH).status == Status.OK);
    }

    /** The well-formed records of a TRANSACT, which may also come from {@link Grid#request}. */
    private static List<Object[]> recordsOf(Object[] request) {
        List<Object[]> found = new ArrayList<>();
        if (request.length > 3 && request[3] instanceof Object[] parts && parts.length == 2
            && parts[1] instanceof Object[] records)
            for (Object one : records) if (one instanceof Object[] fields && fields.length >= 4) found.add(fields);
        return found;
    }

    /** A TRANSACT needs a session only if it writes. */
    static Kind kindOf(Object[] request) {
        for (Object[] fields : recordsOf(request)) if (!"GET".equals(fields[1])) return Kind.WRITE;
        return Kind.READ;
    }

    /** Drops the keys of a TRANSACT from the near cache, so that later reads are at least as new. */
    static void invalidate(Near near, Object[] request) {
        for (Object[] fields : recordsOf(request))
            near.forget(String.valueOf(fields[2]),
                fields[3] instanceof byte[] key ? key : String.valueOf(fields[3]).getBytes(StandardCharsets.UTF_8));
    }
}
