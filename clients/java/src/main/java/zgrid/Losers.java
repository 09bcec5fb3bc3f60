//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.function.Consumer;

/**
 * Answers held commits whose conditions are already known to have failed. Commits for one key are sent one at a time,
 * so thousands that compete for it would time out in line. If one fails on its conditions, the next one with the same
 * conditions would have failed at that instant too, provided that it had been made.
 */
final class Losers {
    private final Consumer<Request> fail;
    private final Deque<Request> waiting = new ArrayDeque<>();
    private boolean answering;

    Losers(Consumer<Request> fail) {
        this.fail = fail;
    }

    private static Object[] conditionsOf(Request commit) {
        return (Object[]) ((Object[]) commit.record[3])[0];
    }

    /** Called when the reply to the previous request gives one its turn. Returns whether it is answered here. */
    boolean absorb(Request commit, Request previous, long lastId) {
        if (commit.combinable == null || commit.optimistic || conditionsOf(commit).length == 0) return false;
        boolean hasLost = previous.status == Status.MISMATCH && commit.sequence <= previous.sentAfter
            && Arrays.deepEquals(conditionsOf(commit), conditionsOf(previous));
        commit.sentAfter = hasLost ? previous.sentAfter : lastId;
        if (hasLost) waiting.add(commit);
        return hasLost;
    }

    /** Each answer may add the next loser, so only the outermost call loops. */
    void answer() {
        if (answering) return;
        answering = true;
        while (!waiting.isEmpty()) fail.accept(waiting.remove());
        answering = false;
    }
}
