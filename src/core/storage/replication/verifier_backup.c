//  verifier_backup: a backup's part in a pass; see verifier.h.
//  SPDX-License-Identifier: MPL-2.0
#include "monitoring/statistics/stats.h"
#include "verifier_impl.h"

//  After a restart or a failed allocation, the tables can contain changes beyond the commit index.
static bool
s_is_comparable (const partition_t *part)
{
    return part->role == ROLE_BACKUP && part->following->epoch == part->epoch
           && replica_is (part, REPLICA_NORMAL)
           && part->commit >= sooner (part->recovery->replayed, part->sequence);
}

void
verifier_send_digest (storage_t *storage, partition_t *part, uint64_t now)
{
    const verify_state_t *state = verifier_state (storage, part);
    const digest_please_msg_t *request = &state->request;
    part->following->digest_at = 0;
    if (request->epoch != part->epoch || !s_is_comparable (part))
        return;
    const slice_t slice = { request->bits, request->index };
    unsigned bits = slice_bits_needed (storage, part);
    slice_digest_t digest = { .sum = 0 };
    bool fits = bits <= slice.bits + VERIFIER_EXTRA_BITS;
    if (!fits || slice_digest_read (&digest, storage, part, slice, now))
        replica_reply (storage, part,
                       PEER_MESSAGE (DIGEST, .number = request->number, .bits = fits ? slice.bits : bits,
                                     .delay = state->delay, .sum = digest.sum, .items = digest.items,
                                     .ap_written = digest.ap.written, .ap_stored = digest.ap.stored,
                                     .ttls = buf_bytes (&digest.ttls), .sample = buf_bytes (&digest.sample)));
    storage->stats->verify_bytes += digest.bytes + digest.ap.bytes;
    slice_digest_clear (&digest);
}

//  The primary sends a request before any later log entry, so a backup is past the position only if messages
//  were reordered. The primary then times out and asks again.
bool
verifier_on_request (storage_t *storage, partition_t *part, const digest_please_msg_t *request, uint64_t now)
{
    verify_state_t *state = verifier_state (storage, part);
    const slice_t slice = { request->bits, request->index };
    if (slice.bits > SLICE_BITS_MAX || slice.index >> slice.bits || request->delay > VERIFIER_DELAY_MAX)
        return false;
    if (request->epoch == state->request.epoch && request->number <= state->request.number)
        return true;
    state->request = *request;
    if (request->delay > state->delay)
        state->delay = request->delay;
    if (request->scrub && storage->ap)
        ap_scrub_range (storage->ap, (uint32_t) (part - storage->partitions), slice_low (slice),
                        slice_high (slice), now);
    part->following->digest_at = request->seq > part->commit ? request->seq : 0;
    if (HOLDS (verify_position, request->seq == part->commit))
        verifier_send_digest (storage, part, now);
    return true;
}

//  A backup keeps the outcome in case it becomes the primary.
bool
verifier_on_verdict (storage_t *storage, const partition_t *part, const verdict_msg_t *verdict, uint64_t now)
{
    verify_state_t *state = verifier_state (storage, part);
    if (verdict->outcome > OUTCOME_REPAIRED || !verifier_can_embed (verdict->report, VERIFIER_REPORT_MAX))
        return false;
    state->differs = verdict->outcome == OUTCOME_DIFFERENT;
    if (verdict->outcome == OUTCOME_EQUAL)
        verifier_confirm_replicas (state);
    if (verdict->outcome == OUTCOME_REPAIRED)
        state->repaired_at = now;
    if (verdict->outcome != OUTCOME_EQUAL) {
        buf_clear (&state->report);
        buf_add (&state->report, verdict->report.data, verdict->report.size);
    }
    return true;
}
