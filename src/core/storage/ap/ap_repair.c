//  ap_repair: sends another replica the buckets that it has asked for, one acknowledged push at a time. The
//  rounds that find the differences are in ap_sync.c.
//  SPDX-License-Identifier: MPL-2.0
#include "ap_stranded.h"

#define S_LARGE (8 * AP_PUSH_MAX) // Bytes of values in one bucket of the index that are not sent together

void
ap_transmit (ap_t *self, uint32_t local, node_id_t to, const peer_message_t *message, bool confirms)
{
    const member_t *member = view_member (self->view, to);
    if (member && member->actors && member->status != MEMBER_SUSPECT)
        self->port.send (self->port.arg, to, ap_partition (self, local) % member->actors, message, confirms);
}

void
ap_send (ap_t *self, uint32_t local, node_id_t to, const peer_message_t *message)
{
    ap_transmit (self, local, to, message, message->type == PEER_AP_ACK || message->type == PEER_AP_PULL);
}

void
ap_send_push (ap_t *self, const ap_map_t *map, uint32_t local, node_id_t to, uint64_t number)
{
    bytes_t entries = buf_bytes (&self->entries);
    ap_send (self, local, to, PEER_MESSAGE (AP_PUSH, .number = number, .map = map->name, .entries = entries));
}

void
ap_mark_complete (ap_t *self, share_t *share, uint64_t epoch, node_id_t id)
{
    learner_state_t *learner = ap_learner_state (self, share, id);
    if (learner && epoch == ap_row (self, share->store->partition)->epoch)
        learner->complete_in = epoch;
    if (epoch != share->leave_epoch || share->done_count == VIEW_REPS_MAX)
        return;
    for (unsigned index = 0; index < share->done_count; index++)
        if (share->done[index] == id)
            return;
    share->done[share->done_count++] = id;
}

void
ap_note_progress (const ap_t *self, share_t *share, node_id_t id, size_t confirmed, uint64_t now)
{
    learner_state_t *learner = share ? ap_learner_state (self, share, id) : NULL;
    if (learner && learner->complete_in != ap_row (self, share->store->partition)->epoch) {
        learner->heard_at = now;
        learner->bytes += confirmed;
    }
}

share_t *
ap_job_share (const ap_t *self, const job_t *job)
{
    const part_t *row = ap_row (self, job->local);
    return part_role (row, job->to) == ROLE_NONE ? NULL : self->maps[job->map]->shares[job->local];
}

job_t *
ap_find_job (ap_t *self, node_id_t to, const ap_map_t *map, uint32_t local)
{
    for (job_t *job = self->jobs; job < self->jobs + AP_JOBS_MAX; job++)
        if (job->to == to && job->map == map->number && job->local == local)
            return job;
    return NULL;
}

static void
s_end_job (ap_t *self, job_t *job)
{
    if (job->has_ignored_digests && ap_job_share (self, job))
        ap_send (self, job->local, job->to,
                 PEER_MESSAGE (AP_DIGEST_PLEASE, .map = self->maps[job->map]->name,
                               .partition = ap_partition (self, job->local)));
    job->to = 0;
}

static void
s_give_up_job (ap_t *self, job_t *job)
{
    share_t *share = ap_job_share (self, job);
    learner_state_t *learner = share ? ap_learner_state (self, share, job->to) : NULL;
    if (learner)
        learner->failed_in = job->epoch;
    s_end_job (self, job);
}

typedef struct {
    ap_t *ap;
    uint64_t mask, wall;
    uint64_t end;   // Entries from this position on are left out
    uint64_t first; // The lowest position of an entry that is to be sent
    size_t room;    // For values
    bool is_too_large;
} s_fill_t;

static void
s_fill_one (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_fill_t *fill = arg;
    ap_record_t record;
    (void) slot;
    if (!(fill->mask >> ap_bucket (hash) & 1) || index_position (hash) >= fill->end
        || !record_of (entry, &record))
        return;
    if (!(record.flags & (AP_DEAD | AP_OVER)) && !record_alive (&record, fill->wall)) {
        record.flags |= AP_OVER;
        record.value = bytes_of (NULL, 0);
    }
    if (index_position (hash) < fill->first)
        fill->first = index_position (hash);
    fill->is_too_large |= record.value.size > fill->room;
    if (fill->is_too_large)
        return;
    fill->room -= record.value.size;
    record_encode (&fill->ap->entries, entry_key (entry), &record);
    fill->ap->stats.repaired++;
}

//  Fills self->entries from the job's position on. Returns the position after them.
static uint64_t
s_fill (ap_t *self, const job_t *job, share_t *share, uint64_t now)
{
    uint64_t position = job->position;
    const unsigned shift = 32 - AP_BUCKET_BITS;
    buf_reset (&self->entries);
    while (position < INDEX_END && self->entries.size < job->size_max && !self->entries.failed) {
        if (!(job->mask >> (position >> shift) & 1)) {
            position = ((position >> shift) + 1) << shift;
            continue;
        }
        const size_t before = self->entries.size;
        const uint64_t repaired = self->stats.repaired;
        s_fill_t fill = { self, job->mask, ap_wall (self, now), INDEX_END, INDEX_END, S_LARGE, false };
        const uint64_t next = index_visit (&share->store->index, position, s_fill_one, &fill);
        if (!fill.is_too_large) {
            position = next;
            continue;
        }
        //  Large values travel one at a time, so that they neither fill the send queue nor hold up the log.
        self->entries.size = before;
        self->stats.repaired = repaired;
        if (before)
            return position;
        fill = (s_fill_t) { self, job->mask, fill.wall, fill.first + 1, INDEX_END, SIZE_MAX, false };
        (void) index_visit (&share->store->index, position, s_fill_one, &fill);
        return fill.end;
    }
    return position;
}

//  Sends the next entries, or ends the job.
static void
s_continue_job (ap_t *self, job_t *job, uint64_t now)
{
    share_t *share = ap_job_share (self, job);
    if (!share) {
        s_end_job (self, job);
        return;
    }
    job->next = s_fill (self, job, share, now);
    job->size = self->entries.size;
    job->sent_at = job->probed_at = now;
    job->probe = 0;
    job->tries++;
    job->number = ++self->number;
    if (self->entries.failed) { // Retry later
        buf_reset (&self->entries);
        return;
    }
    //  A learner acknowledges pushes at once, but answers a probe only when they are on its disk.
    if (self->entries.size == 0 && !job->is_confirmed && ap_learner_state (self, share, job->to)) {
        ap_send (
            self, job->local, job->to,
            PEER_MESSAGE (AP_PROBE, .partition = ap_partition (self, job->local), .number = job->number));
        return;
    }
    if (self->entries.size == 0) {
        ap_mark_complete (self, share, job->epoch, job->to);
        ap_confirm_stranded (self, share, job->to, job->stranding);
        s_end_job (self, job);
        return;
    }
    ap_send_push (self, self->maps[job->map], job->local, job->to, job->number);
    buf_reset (&self->entries);
    buf_trim (&self->entries, 4 * AP_LEARNER_PUSH_MAX);
}

void
ap_start_repair (ap_t *self, node_id_t to, const ap_map_t *map, uint32_t local, const ap_pull_msg_t *pull,
                 uint64_t now)
{
    if (ap_find_job (self, to, map, local))
        return; // Already being repaired; the next round finds what remains
    job_t *spare = NULL;
    for (unsigned index = 0; index < AP_JOBS_MAX; index++)
        if (self->jobs[index].to == 0)
            spare = &self->jobs[index];
    if (!spare)
        return;
    *spare = (job_t) { .to = to,
                       .map = map->number,
                       .local = local,
                       .epoch = pull->epoch,
                       .stranding = pull->stranding,
                       .mask = pull->buckets,
                       .size_max = AP_PUSH_MAX,
                       .least_delay = UINT64_MAX };
    s_continue_job (self, spare, now);
}

static void
s_retry_job (ap_t *self, job_t *job, uint64_t now)
{
    job->size_max = AP_PUSH_MAX;
    if (job->tries < AP_JOB_TRIES)
        s_continue_job (self, job, now);
    else
        s_give_up_job (self, job); // The next round starts it again
}

//  A probe follows the push on the same connection, so if its acknowledgement comes first, the push was lost
//  or refused (replication 26).
static void
s_probe_job (ap_t *self, job_t *job, uint64_t now)
{
    const member_t *member = view_member (self->view, job->to);
    if (!member || member->status == MEMBER_SUSPECT
        || now - job->sent_at > AP_JOB_PATIENCE + job->size / AP_SLOWEST_JOB) {
        s_give_up_job (self, job);
        return;
    }
    job->probe = job->probe ? job->probe : ++self->number;
    job->probed_at = now;
    ap_send (self, job->local, job->to,
             PEER_MESSAGE (AP_PROBE, .partition = ap_partition (self, job->local), .number = job->probe));
}

bool
ap_tick_jobs (ap_t *self, uint64_t now)
{
    bool busy = false;
    for (unsigned index = 0; index < AP_JOBS_MAX; index++) {
        job_t *job = &self->jobs[index];
        if (job->to == 0)
            continue;
        if (job->probed_at + AP_JOB_WAIT <= now)
            s_probe_job (self, job, now);
        busy |= job->to != 0;
    }
    return busy;
}

//  A job has one push in flight, so a distant learner would make a rebuild crawl. Pushes grow while that
//  hardly delays their acknowledgements. On a thin link it does, and they stay small.
static void
s_adapt_push_size (job_t *job, uint64_t delay)
{
    if (delay < job->least_delay)
        job->least_delay = delay;
    if (2 * delay < 3 * job->least_delay)
        job->size_max *= job->size_max < AP_LEARNER_PUSH_MAX ? 2 : 1;
    else if (job->size_max > AP_PUSH_MAX)
        job->size_max /= 2;
}

bool
ap_acked (ap_t *self, node_id_t from, const ap_ack_msg_t *ack, uint64_t now)
{
    for (unsigned index = 0; ack->number && index < AP_JOBS_MAX; index++) {
        job_t *job = &self->jobs[index];
        if (job->to == from && job->probe == ack->number) {
            s_retry_job (self, job, now);
            break;
        }
        if (job->to != from || job->number != ack->number)
            continue;
        ap_note_progress (self, ap_job_share (self, job), from, job->size, now);
        if (from == ap_row (self, job->local)->learner)
            s_adapt_push_size (job, now - job->sent_at);
        job->is_confirmed = job->size == 0;
        job->position = job->next;
        job->tries = 0;
        s_continue_job (self, job, now);
        break;
    }
    return true;
}
