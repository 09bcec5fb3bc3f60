//  SPDX-License-Identifier: MPL-2.0
package zgrid;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import zgrid.Request.Kind;

/**
 * Combines asynchronous commits that wait for each other into one TRANSACT. Sent one at a time, each of them would
 * need its own round trip and disk syncs. A commit joins only if the result is the same as that of sending it next.
 */
final class CommitBatch {
    static final int MEMBERS_MAX = 256;
    private static final int SHRINKAGE = 4; // After a failure, batches shrink until the culprit is alone
    private static final int STEPS_MAX = 4096;
    private static final int BYTES_MAX = 256 << 10;

    /** What a commit consists of. The fencing token may be null. */
    record Contents(List<Step> steps, Long token) {
        boolean acknowledges() {
            return steps.stream().anyMatch(Step::isAck);
        }
    }

    private final List<Request> members = new ArrayList<>();
    private final List<Step> steps = new ArrayList<>();
    private final Map<Near.Name, Boolean> overwritten = new HashMap<>(); // Has every key that a member writes
    private final Set<String> receipts = new HashSet<>();
    private int bytes;

    private CommitBatch() {
    }

    /** The request to send now that it is this one's turn: either itself, or a batch that begins with it. */
    static Request startingWith(Request first, KeyOrder order) {
        if (first.combinable == null) return first;
        CommitBatch batch = new CommitBatch();
        if (batch.add(first)) order.offerFollowers(first, batch::add);
        if (batch.members.size() < 2) return first;
        Request combined = Step.transact(null, first.combinable.token(), null, batch.steps);
        combined.members = batch.members;
        combined.sequence = first.sequence;
        combined.deadline = first.deadline;
        for (Request member : batch.members) {
            combined.deadline = Math.max(combined.deadline, member.deadline);
            member.batch = combined;
            member.batchMax = batch.members.size() / SHRINKAGE;
        }
        return combined;
    }

    private boolean add(Request request) {
        Contents contents = request.combinable;
        if (contents == null || request.kind != Kind.WRITE || request.state != Request.State.HELD
            || !members.isEmpty() && members.size() >= members.get(0).batchMax
            || steps.size() + contents.steps().size() > STEPS_MAX || request.data.length > BYTES_MAX - bytes)
            return false;
        Contents first = members.isEmpty() ? contents : members.get(0).combinable;
        if (!Objects.equals(first.token(), contents.token()) || first.acknowledges() != contents.acknowledges()
            || contents.steps().stream().anyMatch(this::clashes)) return false;
        members.add(request);
        steps.addAll(contents.steps());
        bytes += request.data.length;
        for (Step step : contents.steps()) {
            if (step.writes()) overwritten.merge(step.name, step.overwrites(), Boolean::logicalOr);
            if (step.data instanceof Job<?> job) receipts.add(job.receipt());
        }
        return true;
    }

    private boolean clashes(Step step) {
        if (step.data instanceof Job<?> job && receipts.contains(job.receipt())) return true;
        Boolean earlier = overwritten.get(step.name);
        return earlier != null && (step.isCondition() || step.writes() && (earlier || step.overwrites()));
    }
}
