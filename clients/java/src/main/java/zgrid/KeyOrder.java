//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Predicate;

/**
 * Orders transactions with the client's other requests for the same keys, because the server does not. Each key has a
 * line of turns, and a request may be sent once its turn is first in all of its lines. Ordinary requests share a turn,
 * because the server orders them. Optimistic ones do too, because a conflict can reorder them anyway, and commits that
 * are bound to fail would delay all others. Any other transaction has its own turn.
 *
 * <p>A write also starts a new turn after an asynchronous read, which would see that write if it had to be retried.
 */
final class KeyOrder {
    private static final int ORDINARY = 1; // Bits for the groups whose requests may share a turn
    private static final int OPTIMISTIC = 2;

    /** Consecutive requests for one key that may be in flight together. */
    private static final class Turn {
        final Near.Name key;
        final Set<Request> requests = new LinkedHashSet<>();
        int groups = ORDINARY | OPTIMISTIC;
        int reads; // The asynchronous reads among them
        Turn previous;
        Turn next;

        Turn(Near.Name key, Turn previous) {
            this.key = key;
            this.previous = previous;
            if (previous != null) previous.next = this;
        }
    }

    private final BiConsumer<Request, Request> send;
    private final Map<Request, Integer> held = new HashMap<>(); // The number of lines in which each still has to wait
    private Map<Near.Name, Deque<Turn>> lines = new HashMap<>();
    private Map<Request, List<Turn>> turns = new HashMap<>(); // Empty unless a transaction is open or a request is held
    private final Map<Integer, Integer> reads = new HashMap<>(); // Unanswered asynchronous reads, by hashOf
    private int transactions;

    /** The consumer receives each held request when its turn has come, and the last one that it waited for. */
    KeyOrder(BiConsumer<Request, Request> send) {
        this.send = send;
    }

    /** Returns whether a new request may be sent now, given the earlier ones that are still unanswered. */
    boolean admit(Request request, Collection<Request> earlier) {
        if (request.unordered || request.parks()) return true;
        if (request.kind == Request.Kind.READ && request.slot >= 0 && !request.blocking) {
            request.readHash = hashOf(request);
            reads.merge(request.readHash, 1, Integer::sum);
        }
        if (turns.isEmpty()) {
            boolean followsRead = !reads.isEmpty() && changesEntry(request) && reads.containsKey(hashOf(request));
            if (!request.isTransaction() && !followsRead) return true;
            earlier.forEach(this::track);
        }
        if (request.isTransaction()) transactions++;
        track(request);
        return !held.containsKey(request);
    }

    private static boolean changesEntry(Request request) {
        return request.kind == Request.Kind.WRITE && request.slot >= 0 && !"LEASE".equals(request.record[0]);
    }

    /** A collision only starts the tracking, which compares the keys themselves. */
    private static int hashOf(Request request) {
        int key = request.record[2] instanceof byte[] bytes ? Arrays.hashCode(bytes) : 0;
        return (31 * Objects.hashCode(request.record[1]) + key) ^ request.slot << 18;
    }

    private static Collection<Near.Name> keysOf(Request request) {
        Object[] record = request.record;
        if (request.isTransaction()) return Step.keysOf(record);
        return request.slot >= 0 && record[1] instanceof String map && record[2] instanceof byte[] key
            ? List.of(new Near.Name(map, key.clone())) : List.of();
    }

    private void track(Request request) {
        if (request.unordered) return;
        int groups = (request.isTransaction() ? 0 : ORDINARY) | (request.optimistic ? OPTIMISTIC : 0);
        List<Turn> joined = new ArrayList<>();
        for (Near.Name key : keysOf(request)) {
            Deque<Turn> line = lines.computeIfAbsent(key, absent -> new ArrayDeque<>());
            if (line.isEmpty() || (line.getLast().groups & groups) == 0
                || line.getLast().reads > 0 && changesEntry(request)) line.add(new Turn(key, line.peekLast()));
            Turn turn = line.getLast();
            turn.groups &= groups;
            if (request.readHash != null) turn.reads++;
            turn.requests.add(request);
            joined.add(turn);
            if (line.size() > 1) held.merge(request, 1, Integer::sum);
        }
        turns.put(request, joined);
    }

    /** Offers, in order, the held requests that wait only for the first one and for those accepted before them. */
    void offerFollowers(Request first, Predicate<Request> accept) {
        Set<Turn> taken = new HashSet<>(turns.get(first));
        Set<Request> offered = new HashSet<>();
        for (Deque<Turn> ends = new ArrayDeque<>(turns.get(first)); !ends.isEmpty();) {
            Turn next = ends.remove().next;
            if (next == null || next.requests.size() != 1 || taken.contains(next)) continue;
            Request follower = next.requests.iterator().next();
            List<Turn> own = turns.get(follower);
            if (!offered.contains(follower)
                && own.stream().allMatch(turn -> turn.previous == null || taken.contains(turn.previous))
                && offered.add(follower) && accept.test(follower)) {
                taken.addAll(own);
                ends.addAll(own);
            }
        }
    }

    /** Removes a request that was answered or given up, and sends those that waited only for it. */
    void remove(Request request) {
        if (request.readHash != null)
            reads.computeIfPresent(request.readHash, (hash, count) -> count > 1 ? count - 1 : null);
        if (turns.isEmpty() || !turns.containsKey(request)) return;
        held.remove(request);
        if (request.isTransaction()) transactions--;
        for (Turn turn : turns.remove(request)) {
            turn.requests.remove(request);
            if (request.readHash != null) turn.reads--;
            advance(turn.key, request);
        }
        if (transactions == 0 && held.isEmpty()) {
            lines = new HashMap<>();
            turns = new HashMap<>();
        }
    }

    private void advance(Near.Name key, Request removed) {
        Deque<Turn> line = lines.get(key);
        while (line.getFirst().requests.isEmpty()) {
            line.removeFirst();
            if (line.isEmpty()) {
                lines.remove(key);
                return;
            }
            line.getFirst().previous = null;
            for (Request next : line.getFirst().requests) {
                if (held.merge(next, -1, Integer::sum) > 0) continue;
                held.remove(next);
                if (next.state == Request.State.HELD) send.accept(next, removed);
            }
        }
    }
}
