//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Orders transactions with the client's other requests for the same keys, because the server does not. Each key has a
 * line of turns, and a request may be sent once its turn is first in all of its lines. Ordinary requests share a turn,
 * because the server orders them. Optimistic ones do too, because a conflict can reorder them anyway, and commits that
 * are bound to fail would delay all others. Any other transaction has its own turn.
 */
final class KeyOrder {
    private static final int ORDINARY = 1; // Bits for the groups whose requests may share a turn
    private static final int OPTIMISTIC = 2;

    /** Consecutive requests for one key that may be in flight together. */
    private static final class Turn {
        final Near.Name key;
        final Set<Request> requests = new LinkedHashSet<>();
        int groups = ORDINARY | OPTIMISTIC;

        Turn(Near.Name key) {
            this.key = key;
        }
    }

    private final Consumer<Request> send;
    private final Map<Request, Integer> held = new HashMap<>(); // The number of lines in which each still has to wait
    private Map<Near.Name, Deque<Turn>> lines = new HashMap<>();
    private Map<Request, List<Turn>> turns = new HashMap<>(); // Empty unless a transaction is open or a request is held
    private int transactions;

    /** The consumer receives each held request when its turn has come. */
    KeyOrder(Consumer<Request> send) {
        this.send = send;
    }

    /** Returns whether a new request may be sent now, given the earlier ones that are still unanswered. */
    boolean admit(Request request, Collection<Request> earlier) {
        if (request.unordered || request.parks()) return true;
        if (request.isTransaction()) {
            if (turns.isEmpty()) earlier.forEach(this::track);
            transactions++;
        } else if (turns.isEmpty()) return true;
        track(request);
        return !held.containsKey(request);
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
            if (line.isEmpty() || (line.getLast().groups & groups) == 0) line.add(new Turn(key));
            Turn turn = line.getLast();
            turn.groups &= groups;
            turn.requests.add(request);
            joined.add(turn);
            if (line.size() > 1) held.merge(request, 1, Integer::sum);
        }
        turns.put(request, joined);
    }

    /** Removes a request that was answered or given up, and sends those that waited only for it. */
    void remove(Request request) {
        if (turns.isEmpty() || !turns.containsKey(request)) return;
        held.remove(request);
        if (request.isTransaction()) transactions--;
        for (Turn turn : turns.remove(request)) {
            turn.requests.remove(request);
            advance(turn.key);
        }
        if (transactions == 0 && held.isEmpty()) {
            lines = new HashMap<>();
            turns = new HashMap<>();
        }
    }

    private void advance(Near.Name key) {
        Deque<Turn> line = lines.get(key);
        while (line.getFirst().requests.isEmpty()) {
            line.removeFirst();
            if (line.isEmpty()) {
                lines.remove(key);
                return;
            }
            for (Request next : line.getFirst().requests) {
                if (held.merge(next, -1, Integer::sum) > 0) continue;
                held.remove(next);
                if (next.state == Request.State.HELD) send.accept(next);
            }
        }
    }
}
