//  op_verify: VERIFY, which serves `zgrid verify` and `zgrid repair` (storage/replication/verifier.h).
//  SPDX-License-Identifier: MPL-2.0
#include "verifier_impl.h"

#define S_COMPLETE 1000 // Progress is reported in thousandths

typedef struct {
    const char *state;
    verify_totals_t totals;
    uint64_t progress;
    bool repaired;
    bytes_t report;
} s_status_t;

static void
s_answer (op_context_t *call, const s_status_t *status)
{
    buf_t tree = BUF_INIT;
    wire_add_map (&tree, status->report.size ? 8 : 7);
    wire_add_named_text (&tree, "state", status->state);
    wire_add_named_uint (&tree, "progress", status->progress);
    wire_add_named_uint (&tree, "replicas", status->totals.replicas);
    wire_add_named_uint (&tree, "entries", status->totals.entries);
    wire_add_named_uint (&tree, "bytes", status->totals.bytes);
    wire_add_named_uint (&tree, "unconverged", status->totals.unconverged);
    wire_add_named_uint (&tree, "repaired", status->repaired);
    if (status->report.size) {
        wire_add_text (&tree, "difference");
        buf_add (&tree, status->report.data, status->report.size);
    }
    call_answer_tree (call, &tree);
    buf_clear (&tree);
}

//  Reports on a pass that began after `since`, and requests one if there is none. The caller keeps no state
//  here, so it can repeat its request at the next primary, and several callers share a pass.
static void
s_poll (op_context_t *call, uint64_t since)
{
    verifier_t *verifier = call->storage->replication->verifier;
    const partition_t *part = call->partition;
    verify_state_t *state = verifier_state (call->storage, part);
    verify_pass_t *pass = &verifier->pass;
    s_status_t status = { .state = "waiting", .repaired = state->repaired_at > since };
    bool is_short = part->primary.others_count + 1u < view_copies (call->storage->cluster.view);
    if (state->repair_until || (is_short && (status.repaired || part->copies->learner.id))) {
        const migration_info_t *move = &part->primary.move;
        status.state = "rebuilding";
        status.progress = move->state == MOVE_SNAPSHOT ? S_COMPLETE * move->bytes / (move->total + 1) : 0;
    } else if (part->primary.others_count == 0)
        status.state = "single";
    else if (state->last.started_at > since) {
        status.state = state->differs ? "different" : "equal";
        status.totals = state->last;
        status.progress = S_COMPLETE;
    } else if (pass->part == part && pass->totals.started_at > since) {
        status.state = "comparing";
        status.totals = pass->totals;
        status.progress = S_COMPLETE * pass->cursor.index >> pass->cursor.bits;
        pass->is_requested = true;
    } else {
        state->is_requested = true;
        verifier->start_at = 0;
    }
    if (state->differs || status.repaired)
        status.report = buf_bytes (&state->report);
    s_answer (call, &status);
}

static void
s_keep (op_context_t *call, bytes_t name)
{
    storage_t *storage = call->storage;
    const partition_t *part = call->partition;
    unsigned chosen = 0;
    for (unsigned at = 0; at <= part->primary.others_count; at++) {
        const member_t *member = view_member (storage->cluster.view, verifier_replica (storage, part, at));
        if (member && bytes_equal (bytes_str (member->name), name))
            chosen |= 1u << at;
    }
    if (__builtin_popcount (chosen) != 1)
        call_refuse (
            call, ZGRID_MISMATCH,
            "the name must match one member with a replica of this partition; see `zgrid partitions`");
    else if (!verifier_state (storage, part)->differs)
        call_refuse (call, ZGRID_MISMATCH, "the replicas are not known to differ; run `zgrid verify`");
    else {
        if (storage->replication->verifier->pass.part == part)
            verifier_end_pass (storage->replication->verifier, call->moment.now);
        verifier_begin_repair (storage, part, chosen, call->moment.now);
        s_answer (call, &(s_status_t) { .state = "rebuilding", .repaired = true });
    }
}

void
op_verify (op_context_t *call)
{
    const value_t value = call->request->value;
    const bytes_t keep = bytes_str ("keep ");
    bool keeps = value.kind == VALUE_BYTES && value.bytes.size > keep.size
                 && bytes_equal (bytes_of (value.bytes.data, keep.size), keep);
    int64_t age = 0;
    if (!keeps && (!call_number (value, &age) || age < 0))
        call_malformed (call, "VERIFY requires a number of milliseconds, or keep MEMBER");
    else if (!call->storage->cluster.view)
        s_answer (call, &(s_status_t) { .state = "single" });
    else if (!verifier_prepare (call->storage, call->moment.now))
        call_refuse_no_memory (call);
    else if (keeps)
        s_keep (call, bytes_of (value.bytes.data + keep.size, value.bytes.size - keep.size));
    else
        s_poll (call, call->moment.now - sooner ((uint64_t) age, call->moment.now));
}
