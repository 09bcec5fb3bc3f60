//  verifier_pass: a primary compares its partition with the backups, one slice at a time; see verifier.h.
//  SPDX-License-Identifier: MPL-2.0
#include "monitoring/statistics/stats.h"
#include "verifier_impl.h"

#define S_PAUSE_MS 50 // Before each step in the background, which keeps it near 1% of a core
#define S_ATTEMPTS 4  // At one step; the timeout doubles each time
#define S_DRIFT 10000 // Two clocks may drift apart by one part in this many

bool
verifier_can_compare (const storage_t *storage, const partition_t *part)
{
    if (part->role != ROLE_PRIMARY || storage->cluster.restoring || !replica_serves (storage, part))
        return false;
    for (unsigned at = 0; at < part->primary.others_count; at++)
        if (!part->copies->others[at].up || !copy_is_streaming (&part->copies->others[at]))
            return false;
    return part->primary.others_count > 0;
}

static unsigned
s_all (const verify_pass_t *pass)
{
    return (1u << pass->totals.replicas) - 1;
}

static void
s_plan_step (verify_pass_t *pass, verify_step_t step, slice_t slice, uint64_t now)
{
    pass->step = step;
    pass->slice = slice;
    pass->awaited = pass->attempts = 0;
    pass->due_at = now + (pass->is_requested ? 1 : S_PAUSE_MS);
}

void
verifier_end_pass (verifier_t *self, uint64_t now)
{
    for (unsigned at = 0; at < VIEW_REPS_MAX; at++)
        slice_digest_clear (&self->pass.digests[at]);
    self->pass = (verify_pass_t) { .part = NULL };
    self->start_at = now;
}

void
verifier_begin_pass (storage_t *storage, partition_t *part, uint64_t now)
{
    verifier_t *self = storage->replication->verifier;
    verify_state_t *state = verifier_state (storage, part);
    verifier_end_pass (self, now);
    self->pass = (verify_pass_t) { .part = part,
                                   .epoch = part->epoch,
                                   .is_requested = state->is_requested,
                                   .totals = { .started_at = now,
                                               .replicas = part->primary.others_count + 1u },
                                   .cursor = { .bits = slice_bits_needed (storage, part) } };
    state->is_requested = false;
    s_plan_step (&self->pass, STEP_COMPARE, self->pass.cursor, now);
}

//  Continues from the same place with smaller slices, because a replica is larger than expected.
static void
s_narrow (verify_pass_t *pass, uint64_t bits, uint64_t now)
{
    pass->cursor = (slice_t) { bits, pass->cursor.index << (bits - pass->cursor.bits) };
    s_plan_step (pass, STEP_COMPARE, pass->cursor, now);
}

//  The primary's tables contain its whole log, so their position is its last entry.
static void
s_send_step (storage_t *storage, uint64_t now)
{
    verifier_t *self = storage->replication->verifier;
    verify_pass_t *pass = &self->pass;
    partition_t *part = pass->part;
    bool scrubs = pass->step == STEP_SCRUB;
    pass->sent_at = now;
    pass->due_at = now + (storage->config.silence << pass->attempts++);
    pass->awaited = s_all (pass) & ~1u;
    self->number++;
    if (scrubs && storage->ap)
        ap_scrub_range (storage->ap, (uint32_t) (part - storage->partitions), slice_low (pass->slice),
                        slice_high (pass->slice), now);
    if (!slice_digest_read (&pass->digests[0], storage, part, pass->slice, now))
        return;
    storage->stats->verify_bytes += pass->digests[0].bytes + pass->digests[0].ap.bytes;
    for (unsigned at = 0; at < part->primary.others_count; at++)
        replica_post (storage, part, part->copies->others[at].id, part->copies->others[at].actor,
                      PEER_MESSAGE (DIGEST_PLEASE, .number = self->number, .seq = part->sequence,
                                    .bits = pass->slice.bits, .index = pass->slice.index,
                                    .delay = verifier_state (storage, part)->delay, .scrub = scrubs));
}

void
verifier_continue_pass (storage_t *storage, uint64_t now)
{
    verifier_t *self = storage->replication->verifier;
    verify_pass_t *pass = &self->pass;
    if (pass->epoch == pass->part->epoch && now < pass->due_at)
        return;
    unsigned bits = slice_bits_needed (storage, pass->part);
    if (pass->epoch != pass->part->epoch || pass->attempts == S_ATTEMPTS
        || !verifier_can_compare (storage, pass->part))
        verifier_end_pass (self, now);
    else if (bits > pass->slice.bits + VERIFIER_EXTRA_BITS)
        s_narrow (pass, bits, now);
    else
        s_send_step (storage, now);
}

//  ------------------------------------------------------------------------------------------------
//  Evaluating a step

//  Returns the largest group of replicas that agree with one of them, or 0 if that is not a majority.
static unsigned
s_majority (const storage_t *storage, uint64_t now)
{
    const verifier_t *self = storage->replication->verifier;
    const verify_pass_t *pass = &self->pass;
    uint64_t tolerance = SLICE_TOLERANCE_MS + verifier_state (storage, pass->part)->delay
                         + (now - pass->sent_at) + (now - self->created_at) / S_DRIFT;
    unsigned best = 0;
    for (unsigned one = 0; one < pass->totals.replicas && best != s_all (pass); one++) {
        unsigned group = 0;
        for (unsigned other = 0; other < pass->totals.replicas; other++)
            if (slice_digest_equal (&pass->digests[one], &pass->digests[other],
                                    LEFT_OUT (verify_tolerance) ? 0 : tolerance))
                group |= 1u << other;
        if (__builtin_popcount (group) > __builtin_popcount (best))
            best = group;
    }
    return HOLDS (verify_majority, verifier_is_majority (storage, pass->part, best)) ? best : 0;
}

//  A majority does not settle an earlier tie, because the new replica is only a copy of one side.
static void
s_finish (storage_t *storage, uint64_t now)
{
    verify_pass_t *pass = &storage->replication->verifier->pass;
    verify_state_t *state = verifier_state (storage, pass->part);
    unsigned trusted = s_all (pass) & ~pass->outvoted;
    state->last = pass->totals;
    storage->stats->verify_passes++;
    if (!pass->is_tied && !pass->outvoted) {
        if (pass->has_scrubbed)
            buf_clear (&state->report);
        verifier_conclude (storage, pass->part, pass->has_scrubbed ? OUTCOME_REPAIRED : OUTCOME_EQUAL, now);
    } else if (pass->is_tied || !trusted || state->differs)
        verifier_conclude (storage, pass->part, OUTCOME_DIFFERENT, now);
    else
        verifier_begin_repair (storage, pass->part, trusted, now);
    verifier_end_pass (storage->replication->verifier, now);
}

static void
s_advance (storage_t *storage, uint64_t now)
{
    verify_pass_t *pass = &storage->replication->verifier->pass;
    if (++pass->cursor.index >> pass->cursor.bits)
        s_finish (storage, now);
    else
        s_plan_step (pass, STEP_COMPARE, pass->cursor, now);
}

static void
s_write_report (storage_t *storage, unsigned majority)
{
    const verify_pass_t *pass = &storage->replication->verifier->pass;
    buf_t *out = &verifier_state (storage, pass->part)->report;
    buf_clear (out);
    wire_add_array (out, pass->totals.replicas);
    for (unsigned at = 0; at < pass->totals.replicas; at++) {
        const member_t *member = view_member (storage->cluster.view,
                                              verifier_replica (storage, pass->part, at));
        const buf_t *sample = &pass->digests[at].sample;
        wire_add_map (out, sample->size ? 4 : 3);
        wire_add_named_text (out, "member", member ? member->name : "");
        wire_add_named_uint (out, "outvoted", majority && !(majority >> at & 1));
        wire_add_named_uint (out, "items", pass->digests[at].items);
        if (sample->size) {
            wire_add_text (out, "item");
            buf_add (out, sample->data, sample->size);
        }
    }
    if (out->failed)
        buf_clear (out);
}

//  Halves a slice that differs until one key is left. If both halves are equal, a write has replaced the key.
static void
s_locate (storage_t *storage, unsigned majority, uint64_t now)
{
    verify_pass_t *pass = &storage->replication->verifier->pass;
    const slice_t slice = pass->slice;
    bool differs = majority != s_all (pass), has_several = false;
    for (unsigned at = 0; at < pass->totals.replicas; at++)
        has_several = has_several || pass->digests[at].items > 1;
    if (differs)
        s_write_report (storage, majority);
    if (differs && has_several && slice.bits < SLICE_BITS_MAX)
        s_plan_step (pass, STEP_LOCATE, (slice_t) { slice.bits + 1, 2 * slice.index }, now);
    else if (!differs && slice.index % 2 == 0)
        s_plan_step (pass, STEP_LOCATE, (slice_t) { slice.bits, slice.index + 1 }, now);
    else
        s_advance (storage, now);
}

static void
s_compare (storage_t *storage, unsigned majority, uint64_t now)
{
    verify_pass_t *pass = &storage->replication->verifier->pass;
    const slice_digest_t *own = &pass->digests[0];
    bool converged = true, ap_equal = true, is_first = !pass->is_tied && !pass->outvoted;
    for (unsigned at = 1; at < pass->totals.replicas; at++) {
        converged = converged && HOLDS (verify_converged, pass->digests[at].ap.written == own->ap.written);
        ap_equal = ap_equal && pass->digests[at].ap.stored == own->ap.stored;
    }
    if (converged && !ap_equal && pass->step == STEP_COMPARE) {
        storage->stats->verify_differences++;
        pass->has_scrubbed = true;
        s_plan_step (pass, STEP_SCRUB, pass->cursor, now);
        return;
    }
    pass->totals.entries += own->entries + (ap_equal ? own->ap.entries : 0);
    pass->totals.bytes += own->bytes + (ap_equal ? own->ap.bytes : 0);
    pass->totals.unconverged += ap_equal ? 0 : own->ap.entries + !own->ap.entries;
    pass->is_tied = pass->is_tied || !majority;
    pass->outvoted |= majority ? s_all (pass) & ~majority : 0;
    storage->stats->verify_differences += majority != s_all (pass);
    if (majority != s_all (pass) && is_first)
        s_locate (storage, majority, now);
    else
        s_advance (storage, now);
}

//  Returns false if memory runs out.
static bool
s_store_digest (slice_digest_t *digest, const digest_msg_t *message)
{
    slice_digest_clear (digest);
    digest->sum = message->sum;
    digest->items = message->items;
    digest->ap = (ap_range_digest_t) { .written = message->ap_written, .stored = message->ap_stored };
    buf_add (&digest->ttls, message->ttls.data, message->ttls.size);
    buf_add (&digest->sample, message->sample.data, message->sample.size);
    return !digest->ttls.failed && !digest->sample.failed;
}

bool
verifier_on_digest (storage_t *storage, partition_t *part, node_id_t from, const digest_msg_t *message,
                    uint64_t now)
{
    verifier_t *self = storage->replication->verifier;
    verify_pass_t *pass = &self->pass;
    verify_state_t *state = verifier_state (storage, part);
    if (message->bits > SLICE_BITS_MAX || message->delay > VERIFIER_DELAY_MAX || message->ttls.size % 8 != 0
        || !verifier_can_embed (message->sample, SLICE_SAMPLE_MAX))
        return false;
    if (pass->part != part || pass->epoch != part->epoch || message->number != self->number)
        return true;
    unsigned at = 1;
    while (at < pass->totals.replicas && verifier_replica (storage, part, at) != from)
        at++;
    if (!(pass->awaited >> at & 1))
        return true;
    if (message->delay > state->delay)
        state->delay = message->delay;
    if (message->bits > pass->slice.bits) {
        s_narrow (pass, message->bits, now);
        return true;
    }
    if (s_store_digest (&pass->digests[at], message))
        pass->awaited &= ~(1u << at);
    if (pass->awaited)
        return true;
    if (pass->step == STEP_LOCATE)
        s_locate (storage, s_majority (storage, now), now);
    else
        s_compare (storage, s_majority (storage, now), now);
    return true;
}
