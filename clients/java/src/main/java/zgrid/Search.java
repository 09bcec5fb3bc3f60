//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/**
 * Looks for a public endpoint that answers, at the start and whenever the present one does not serve.
 *
 * <p>Three candidates at a time are asked for HELLO, one of them from the program's own list: a learned one may be
 * outdated. A member of the same cluster is taken; another cluster only at an address that the program has named, and
 * only if no member of the current cluster answers. {@link ClusterName} rejects clusters with another name before
 * they get here.
 */
final class Search {
    private static final int PAUSE = 250; // For an answer; doubled with each cycle, up to eight times
    private static final int GROUP = 3;
    private static final int RENEWAL_WAIT = 1000; // An unanswered renewal starts a search after this long
    private static final int LINGER = 10_000; // How long connections outlast a search that has found nobody
    private static final Cause NO_ANSWER = new Cause("no answer");

    /** A server that has answered. */
    private record Found(Link link, Map<?, ?> hello) {
        long epoch() {
            return hello.get("epoch") instanceof Long number ? number : 0;
        }
    }

    final List<String> configured;
    boolean urgent; // Leases depend on it, so it tries to reconnect at least once a second
    boolean active;
    long due = Machine.NEVER;
    Set<Link> asked = new HashSet<>();

    private final Machine machine;
    private volatile List<String> routers = List.of(); // Learned
    private boolean silent;
    private long begunAt = -Machine.NEVER; // When the last search began although the router was answering
    private long lingersUntil = -Machine.NEVER;
    private volatile Object cluster;
    private List<String> left = new ArrayList<>(); // Of this cycle
    private int cycle;
    private int barren; // Cycles without a reply from the current cluster
    private boolean ours;
    private Found spare; // A member to take if there is no better one
    private Found foreign; // Another cluster at a configured address
    final Map<String, Cause> causes = new HashMap<>();

    Search(Machine machine, List<String> configured) {
        this.machine = machine;
        this.configured = configured;
    }

    void learned(Object[] ends) {
        List<String> found = new ArrayList<>();
        if (ends != null) for (Object end : ends) if (((String) end).startsWith("tcp://")) found.add((String) end);
        routers = found;
    }

    /** Starts with what another search knows, because the configured members may have left the cluster by now. */
    void inherit(Search other) {
        routers = other.routers;
        cluster = other.cluster;
        urgent = other.urgent;
    }

    /** now: the router does not answer, or there is none. Else it answers, but serves nothing. */
    void begin(boolean now) {
        silent |= now;
        if (active) return;
        active = true;
        cycle = barren = 0;
        ours = false;
        spare = foreign = null;
        left = candidates();
        due = machine.now;
        if (!now) begunAt = machine.now;
    }

    private void end() {
        active = silent = false;
        due = Machine.NEVER;
        asked = new HashSet<>();
    }

    /** A handshake can take longer than a search. If its connection were closed, every later search would fail too. */
    boolean needs(Link link) {
        return asked.contains(link) || machine.now < lingersUntil && candidates().contains(link.endpoint);
    }

    /** Two learned ones, one of the program's, and so on, each once. */
    private List<String> candidates() {
        Set<String> order = new LinkedHashSet<>();
        for (int from = 0, own = 0; from < routers.size() || own < configured.size(); from += GROUP - 1, own++) {
            for (int at = from; at < from + GROUP - 1 && at < routers.size(); at++) order.add(routers.get(at));
            if (own < configured.size()) order.add(configured.get(own));
        }
        return new ArrayList<>(order);
    }

    void tick() {
        if (!active || due > machine.now) return;
        if (spare != null) {
            take(spare, false);
            return;
        }
        if (left.isEmpty()) {
            endCycle();
            if (!active) return;
        }
        int count = cluster == null ? left.size() : Math.min(GROUP, left.size()); // At the start all at once
        List<String> some = left.subList(0, count);
        for (String endpoint : some) {
            Link link = machine.link(endpoint);
            if (link == null || link == machine.router && !silent) continue;
            asked.add(link);
            boolean queued = link.state == Link.State.CONNECTING && !link.queue.isEmpty()
                && link.queue.get(0).then != null; // The HELLO of an earlier cycle still waits for the handshake
            if (!queued) machine.question(link, this::answer, "HELLO");
        }
        some.clear();
        due = machine.now + ((long) PAUSE << Math.min(cycle, urgent && machine.router == null ? 2 : 3));
    }

    private void endCycle() {
        barren = ours ? 0 : barren + 1;
        ours = false;
        cycle++;
        int enough = machine.router != null ? 16 : Math.min(candidates().size(), 2);
        if (foreign != null && barren >= enough) take(foreign, true);
        else if (!silent) {
            end(); // Nobody is better than the present one
            lingersUntil = machine.now + LINGER;
        } else left = candidates();
    }

    private void answer(Link link, Request reply) {
        if (reply.status != Status.OK) {
            causes.put(link.endpoint,
                new Cause(reply.status == Status.TRYAGAIN ? "not ready" : Status.name(reply.status)));
            return;
        }
        if (!active) return;
        asked.add(link); // An earlier search may have asked it
        Found found = new Found(link, (Map<?, ?>) reply.value);
        if (cluster == null) take(found, false);
        else if (Objects.equals(found.hello.get("cluster"), cluster)) {
            ours = true;
            //  A member without a quorum is no better than the present one
            if (found.hello.containsKey("isolated") && !silent) return;
            if (silent && found.epoch() >= machine.epoch) take(found, false);
            else if (spare == null || spare.epoch() < found.epoch()) spare = found;
        } else if (configured.contains(link.endpoint)) {
            foreign = found;
            if (candidates().size() == 1) take(foreign, true);
        }
    }

    private void take(Found found, boolean anew) {
        end();
        cluster = found.hello.get("cluster");
        lingersUntil = -Machine.NEVER;
        causes.clear();
        machine.settle(found.link, found.hello, anew);
    }

    /** Whether a whole round of the search has found no replacement for a silent router. */
    boolean hasFoundNobody() {
        return silent && cycle > 0;
    }

    /** The present router answers after all. */
    void heard() {
        if (active && silent) end();
    }

    /** The router refuses a request. If it does nothing else for a second, it may be cut off. */
    void refused() {
        if (machine.refusedFrom == Machine.NEVER) machine.refusedFrom = machine.now;
        else if (machine.now - machine.refusedFrom >= machine.refusedFor) {
            machine.refusedFrom = machine.now;
            machine.refusedFor = Math.min(machine.refusedFor * 2, 8000);
            begin(false);
        }
    }

    /**
     * Starts a search each second while a renewal has no result, and returns when to check again. A router that is cut
     * off from the other members still answers probes, so the other rules may notice only after the lease has ended.
     */
    long checkRenewal(Request request) {
        if (!request.isRenewal()) return Machine.NEVER;
        long at = Math.max(request.askedAt, begunAt) + RENEWAL_WAIT;
        if (at > machine.now) return at;
        begin(false);
        return machine.now + PAUSE;
    }

    /** A connection could not be made, or has ended. */
    void failed(Link link, Cause why) {
        causes.put(link.endpoint, why);
        asked.remove(link);
        if (spare != null && spare.link == link) spare = null;
        if (foreign != null && foreign.link == link) foreign = null;
        if (active && asked.isEmpty() && !left.isEmpty()) due = machine.now; // The next ones at once
        if (denied()) machine.lookAt = machine.now;
    }

    /** Drops the last error of an endpoint that is no longer used, unless error messages still need it. */
    void forget(String endpoint) {
        if (!configured.contains(endpoint)) causes.remove(endpoint);
    }

    /** Whether waiting is pointless, because every server is too old, rejects the user, or is the wrong one. */
    boolean denied() {
        return machine.router == null && configured.stream().map(this::kindAt)
            .allMatch(kind -> kind == Cause.Kind.LOGIN_REFUSED || kind == Cause.Kind.TOO_OLD
                || cluster == null && kind == Cause.Kind.WRONG_CLUSTER);
    }

    private Cause.Kind kindAt(String endpoint) {
        return causes.getOrDefault(endpoint, NO_ANSWER).kind();
    }

    private boolean hasCause(Cause.Kind kind) {
        return configured.stream().anyMatch(endpoint -> kindAt(endpoint) == kind);
    }

    /** Describes the other cluster that the client has found instead of the expected one, or returns null. */
    Cause mismatch() {
        if (machine.router != null) return null;
        return causes.values().stream().filter(one -> one.kind() == Cause.Kind.WRONG_CLUSTER).findFirst().orElse(null);
    }

    boolean foundTooOld() {
        return machine.router == null && hasCause(Cause.Kind.TOO_OLD);
    }

    /** Why there is no router, or null if there is one. */
    Cause failure() {
        if (machine.router != null) return null;
        Cause mismatch = mismatch();
        if (mismatch != null) return mismatch;
        if (foundTooOld()) return new Cause(cause().text(), Cause.Kind.TOO_OLD);
        return hasCause(Cause.Kind.LOGIN_REFUSED) ? new Cause(cause().text(), Cause.Kind.LOGIN_REFUSED) : cause();
    }

    /** Why there is no router. */
    Cause cause() {
        StringBuilder text = new StringBuilder("cannot reach a zgrid server (");
        for (String end : configured) {
            if (text.charAt(text.length() - 1) != '(') text.append("; ");
            text.append(end).append(": ").append(causes.getOrDefault(end, NO_ANSWER).text());
        }
        Cause.Kind kind = hasCause(Cause.Kind.OBSTACLE) ? Cause.Kind.OBSTACLE : Cause.Kind.OTHER;
        return new Cause(text.append(')').toString(), kind);
    }
}
