//  ap_sync: replication of AP maps. Writes are pushed immediately. In regular rounds, and after each change
//  of the view, replicas compare digests. A replica that finds a difference pulls the affected buckets, and
//  receives them as pushes that it acknowledges one by one. Each replica fetches only what it lacks itself.
//  SPDX-License-Identifier: MPL-2.0
#include "protocol/size_ceilings.h"
#include "ap_ping.h"
#include "ap_stranded.h"

#define S_LEAVE_STEPS 4096 // Slots searched for shares to be dropped
#define S_LEAVE_TICK 100

//  All other replicas of the partition, including learners. Returns their number.
static unsigned
s_other_replicas (const ap_t *self, uint32_t local, node_id_t *ids)
{
    const part_t *row = ap_row (self, local);
    unsigned count = 0;
    for (unsigned rep = 0; rep < row->reps_count; rep++)
        if (row->reps[rep] != self->id)
            ids[count++] = row->reps[rep];
    if (row->learner && row->learner != self->id)
        ids[count++] = row->learner;
    return count;
}

void
ap_push (ap_t *self, const ap_map_t *map, uint32_t local, ap_writer_t writer)
{
    node_id_t ids[VIEW_REPS_MAX + 1];
    unsigned count = s_other_replicas (self, local, ids);
    if (map->shares[local])
        ap_note_own_write (self, map->shares[local]);
    for (unsigned index = 0; index < count && self->entries.size && !self->entries.failed; index++)
        ap_send (self, local, ids[index],
                 PEER_MESSAGE (AP_PUSH, .map = map->name, .entries = buf_bytes (&self->entries),
                               .has_writer = writer.hash != 0, .writer = writer.hash,
                               .request_id = writer.id));
    buf_reset (&self->entries); // If out of memory a later round repairs it
    buf_trim (&self->entries, 8 * AP_PUSH_MAX);
    buf_trim (&self->scratch, 8 * AP_PUSH_MAX);
}

void
ap_send_digests (ap_t *self, const ap_map_t *map, uint32_t local, node_id_t to)
{
    const share_t *share = map->shares[local];
    ap_send (self, local, to,
             PEER_MESSAGE (AP_DIGEST, .map = map->name, .partition = ap_partition (self, local),
                           .epoch = ap_row (self, local)->epoch,
                           .digests = bytes_of (share->digests, AP_DIGESTS_SIZE),
                           .has_stranding = share->stranding != 0, .stranding = share->stranding));
}

//  ------------------------------------------------------------------------------------------------
//  Rounds, and dropping shares

void
ap_request_round (ap_t *self, bool is_full, uint64_t now)
{
    self->round_again = self->in_round;
    self->round_at = now;
    if (is_full)
        self->full_round_at = now;
}

static void
s_begin_round (ap_t *self, uint64_t now)
{
    self->in_round = true;
    self->is_full_round = self->full_round_at <= now;
    if (self->is_full_round)
        self->full_round_at = UINT64_MAX; // The interval begins when this round ends
}

static void
s_round_step (ap_t *self, uint64_t now)
{
    uint64_t all = (uint64_t) self->maps_count * self->local_partitions;
    unsigned shares = AP_SHARES_PER_TICK, steps = S_LEAVE_STEPS;
    for (; self->round_share < all && shares && steps; self->round_share++, steps--) {
        ap_map_t *map = self->maps[self->round_share / self->local_partitions];
        uint32_t local = (uint32_t) (self->round_share % self->local_partitions);
        share_t *share = map->shares[local];
        const part_t *row = ap_row (self, local);
        if (!share || ap_listed (self, local) != 2)
            continue;
        const bool retries = share->stranding && !self->pings[local].is_late;
        if (!self->is_full_round && share->compared_in == row->epoch && !retries)
            continue;
        share->compared_in = row->epoch;
        //  The other replicas may have no share, in which case they would never confirm this empty one.
        if (share->store->index.live == 0)
            ap_forget_own_writes (self, share);
        node_id_t ids[VIEW_REPS_MAX + 1];
        unsigned count = s_other_replicas (self, local, ids);
        //  A learner would fetch the same entries again for each further digest, whichever replica sent it.
        for (unsigned index = 0; index < count; index++)
            if (ids[index] != row->learner
                || (row->primary == self->id && !ap_find_job (self, row->learner, map, local)))
                ap_send_digests (self, map, local, ids[index]);
        shares--;
    }
    if (self->round_share < all)
        return;
    self->round_share = 0;
    self->in_round = false;
    if (self->full_round_at == UINT64_MAX)
        self->full_round_at = now + self->config.round;
    self->round_at = self->round_again ? now : self->full_round_at;
    self->round_again = false;
    if (self->stranded && now + self->retry_wait < self->round_at) {
        self->round_at = now + self->retry_wait;
        self->retry_wait *= 2;
    }
}

//  For a share of a partition that this member no longer has: asks the current replicas what they lack, and
//  drops the share when they lack nothing.
static void
s_leave (ap_t *self, ap_map_t *map, uint32_t local, uint64_t now)
{
    share_t *share = map->shares[local];
    const part_t *row = ap_row (self, local);
    if (share->leave_epoch != row->epoch) {
        share->leave_epoch = row->epoch;
        share->done_count = 0;
        share->leave_request_at = now;
    }
    bool ask = share->leave_request_at <= now;
    unsigned done = 0;
    for (unsigned rep = 0; rep < row->reps_count; rep++) {
        bool has = false;
        for (unsigned index = 0; index < share->done_count; index++)
            has |= share->done[index] == row->reps[rep];
        done += has;
        if ((!has || share->stranding) && ask)
            ap_send_digests (self, map, local, row->reps[rep]);
    }
    if (ask)
        share->leave_request_at = now + AP_LEAVE_ASK;
    //  If a replica is missing, this member will probably become the learner, and then need only the
    //  difference. The share gets no deletions meanwhile, so it must not stay for long.
    if (!share->keep_until)
        share->keep_until = now + ap_patience (self);
    bool is_needed = row->reps_count < view_copies (self->view) && now < share->keep_until;
    if (row->reps_count && done == row->reps_count && !is_needed)
        ap_hand_over_share (self, map, local);
}

static void
s_leave_step (ap_t *self, uint64_t now)
{
    uint64_t all = (uint64_t) self->maps_count * self->local_partitions;
    for (unsigned steps = S_LEAVE_STEPS; steps && self->leave_share < all; steps--, self->leave_share++) {
        ap_map_t *map = self->maps[self->leave_share / self->local_partitions];
        uint32_t local = (uint32_t) (self->leave_share % self->local_partitions);
        if (!map->shares[local])
            continue;
        if (ap_listed (self, local)) {
            map->shares[local]->keep_until = 0;
            continue;
        }
        self->leave_found = true;
        s_leave (self, map, local, now);
    }
    if (self->leave_share < all)
        return;
    self->leave_share = 0;
    self->leaving = self->leave_found;
    self->leave_found = false;
}

uint64_t
ap_sync_tick (ap_t *self, uint64_t now)
{
    bool busy = ap_tick_jobs (self, now);
    if (self->leaving)
        s_leave_step (self, now);
    if (!self->in_round && self->round_at <= now)
        s_begin_round (self, now);
    if (self->in_round)
        s_round_step (self, now);
    if (busy || self->in_round)
        return AP_TICK;
    uint64_t wait = self->round_at > now ? self->round_at - now : AP_TICK;
    return self->leaving && wait > S_LEAVE_TICK ? S_LEAVE_TICK : wait;
}

//  ------------------------------------------------------------------------------------------------
//  Messages

bool
ap_handles (peer_type_t type)
{
    return type == PEER_AP_PUSH || type == PEER_AP_ACK || type == PEER_AP_DIGEST || type == PEER_AP_PULL
           || type == PEER_AP_PROBE || type == PEER_AP_DIGEST_PLEASE || type == PEER_AP_PING
           || type == PEER_AP_PONG;
}

static bool
s_is_ap (const ap_t *self, bytes_t name)
{
    return name.size > 0 && name.size <= VIEW_MAP_MAX && view_map (self->view, name)->mode == MAP_AP;
}

//  Sends self->entries back to the replica that pushed, and empties it.
static void
s_answer (ap_t *self, node_id_t to, const ap_map_t *map, uint32_t local)
{
    if (self->entries.size && !self->entries.failed)
        ap_send_push (self, map, local, to, 0);
    buf_reset (&self->entries);
    buf_trim (&self->entries, 8 * AP_PUSH_MAX);
}

//  Merges one entry of a push. If it loses to the local one, the sender receives that, so that it can count
//  its lost write.
static merge_t
s_merge_entry (ap_t *self, node_id_t from, bytes_t name, bytes_t key, ap_record_t *record, uint64_t now)
{
    uint32_t partition = slot_partition (slot_of_key (key), self->config.partitions);
    uint32_t local = partition / self->config.actors;
    uint64_t hash = hash_key (&self->secret, key);
    if (partition % self->config.actors != self->config.index || record->value.size > VALUE_CEILING)
        return MERGE_REFUSED;
    bool listed = ap_listed (self, local);
    ap_map_t *map = ap_map (self, name, listed);
    share_t *share = map ? ap_share (self, map, local, listed) : NULL;
    //  A repair cannot get past a record that loses, so a full member could otherwise never drop its share.
    if (share && !listed && part_role (ap_row (self, local), from) != ROLE_NONE)
        record_yield (self, share, key, hash, record, ap_find_job (self, from, map, local) != NULL, now);
    if (!share || !listed)
        return MERGE_REFUSED;
    merge_t merged = record_merge (self, share, key, hash, record, now);
    if (merged == MERGE_LOSES) {
        record_encode (&self->entries, key, record);
        if (self->entries.size > AP_PUSH_MAX)
            s_answer (self, from, map, local);
    }
    return merged;
}

static bool
s_pushed (ap_t *self, node_id_t from, const ap_push_msg_t *push, uint64_t now)
{
    bytes_t key;
    ap_record_t record;
    if (!s_is_ap (self, push->map))
        return true; // The view that explains it is on its way
    bool is_refused = false, has_lost = false;
    uint32_t partition = 0;
    buf_reset (&self->entries);
    for (mp_reader_t at = mp_of (push->entries); !mp_at_end (&at);) {
        if (!record_decode (&at, &key, &record))
            return false;
        merge_t merged = s_merge_entry (self, from, push->map, key, &record, now);
        is_refused |= merged == MERGE_REFUSED;
        has_lost |= merged == MERGE_LOSES;
        partition = slot_partition (slot_of_key (key), self->config.partitions);
    }
    if (!is_refused && !has_lost)
        ap_writers_add (&self->writers, (ap_writer_t) { push->writer, push->request_id });
    const uint32_t local = partition / self->config.actors;
    if (self->entries.size) // The map exists
        s_answer (self, from, ap_map (self, push->map, false), local);
    if (partition % self->config.actors != self->config.index)
        return true;
    if (is_refused && !push->number)
        ap_note_refusal (self, local, now);
    if (is_refused || !push->number)
        return true;
    //  A former replica drops its entries once they are acknowledged, so it must first count its lost writes.
    //  An in-sync replica need not wait for that, and on hot keys it would never get past it.
    const part_t *row = ap_row (self, local);
    //  If a learner waited for its disk after every push, a slow one would hold up the rebuild for many
    //  minutes.
    const bool confirms = row->learner != self->id;
    if (!has_lost || part_has (row, from))
        ap_transmit (self, local, from, PEER_MESSAGE (AP_ACK, .number = push->number), confirms);
    //  A learner ignores its primary's digests while it is pushing entries to that primary.
    const ap_map_t *map = ap_map (self, push->map, false);
    ap_note_progress (self, map ? map->shares[local] : NULL, from, 0, now);
    return true;
}

static bool
s_owns (const ap_t *self, uint64_t partition)
{
    return partition < self->config.partitions && partition % self->config.actors == self->config.index;
}

static bool
s_probed (ap_t *self, node_id_t from, const ap_probe_msg_t *probe)
{
    if (!s_owns (self, probe->partition))
        return false;
    ap_send (self, (uint32_t) probe->partition / self->config.actors, from,
             PEER_MESSAGE (AP_ACK, .number = probe->number));
    return true;
}

static bool
s_on_ping_or_pong (ap_t *self, node_id_t from, const peer_message_t *message, uint64_t now)
{
    const ap_probe_msg_t *ping = &message->ap_probe;
    if (!s_owns (self, ping->partition))
        return false;
    const uint32_t local = (uint32_t) ping->partition / self->config.actors;
    if (message->type == PEER_AP_PING)
        ap_pinged (self, from, local, ping->number, now);
    else if (ap_ponged (self, local, ping->number, now))
        ap_request_round (self, false, now);
    return true;
}

static bool
s_digested (ap_t *self, node_id_t from, const ap_digest_msg_t *digest)
{
    if (!s_owns (self, digest->partition) || digest->digests.size != AP_DIGESTS_SIZE)
        return false;
    uint32_t local = (uint32_t) digest->partition / self->config.actors;
    if (!s_is_ap (self, digest->map) || !ap_listed (self, local))
        return true;
    ap_map_t *map = ap_map (self, digest->map, false);
    share_t *share = map ? map->shares[local] : NULL;
    uint64_t mask = 0;
    for (unsigned bucket = 0; bucket < AP_BUCKETS; bucket++)
        if (bytes_load8 (digest->digests.data + 8 * bucket) != (share ? share->digests[bucket] : 0))
            mask |= UINT64_C (1) << bucket;
    if (share && mask == 0 && part_has (ap_row (self, local), from))
        ap_forget_own_writes (self, share);
    //  A learner's primary, and a member whose share is stranded or about to be dropped, need a reply even if
    //  there is no difference.
    const part_t *row = ap_row (self, local);
    if (mask == 0 && part_role (row, from) != ROLE_NONE && row->learner != self->id && !digest->stranding)
        return true;
    //  These digests do not cover our pushes in transit, so a pull would fetch our own entries back.
    job_t *job = share ? ap_find_job (self, from, map, local) : NULL;
    if (job && ap_job_share (self, job)) {
        job->has_ignored_digests = true;
        return true;
    }
    //  This member cannot vouch for an epoch that it has not seen, because an earlier one may take its share
    //  away.
    const uint64_t epoch = digest->epoch < row->epoch ? digest->epoch : row->epoch;
    ap_send (self, local, from,
             PEER_MESSAGE (AP_PULL, .map = digest->map, .partition = digest->partition, .epoch = epoch,
                           .buckets = mask, .has_stranding = digest->has_stranding,
                           .stranding = digest->stranding));
    return true;
}

static bool
s_asked_for_digests (ap_t *self, node_id_t from, const ap_digest_please_msg_t *request)
{
    if (!s_owns (self, request->partition))
        return false;
    uint32_t local = (uint32_t) request->partition / self->config.actors;
    const ap_map_t *map = s_is_ap (self, request->map) ? ap_map (self, request->map, false) : NULL;
    if (map && map->shares[local] && ap_listed (self, local) == 2)
        ap_send_digests (self, map, local, from);
    return true;
}

static bool
s_pulled (ap_t *self, node_id_t from, const ap_pull_msg_t *pull, uint64_t now)
{
    if (!s_owns (self, pull->partition))
        return false;
    uint32_t local = (uint32_t) pull->partition / self->config.actors;
    ap_map_t *map = s_is_ap (self, pull->map) ? ap_map (self, pull->map, false) : NULL;
    share_t *share = map ? map->shares[local] : NULL;
    if (!share || part_role (ap_row (self, local), from) == ROLE_NONE)
        return true;
    ap_note_progress (self, share, from, 0, now);
    if (share->old)
        ap_hand_over_share (self, map, local); // Another copy lives
    else if (pull->buckets)
        ap_start_repair (self, from, map, local, pull, now);
    else {
        ap_mark_complete (self, share, pull->epoch, from);
        ap_confirm_stranded (self, share, from, pull->stranding);
    }
    return true;
}

bool
ap_peer (ap_t *self, node_id_t from, peer_type_t type, mp_reader_t *reader, uint32_t count, uint64_t now)
{
    bool ready = self->clock_known && self->view && view_member (self->view, from) && from != self->id;
    peer_message_t message;
    bool whole = ap_handles (type) && peer_decode (reader, type, count, &message);
    if (!whole || !ready) {
        self->stats.refused++;
        return whole;
    }
    bool sound = type == PEER_AP_PUSH    ? s_pushed (self, from, &message.ap_push, now)
                 : type == PEER_AP_ACK   ? ap_acked (self, from, &message.ap_ack, now)
                 : type == PEER_AP_PROBE ? s_probed (self, from, &message.ap_probe)
                 : type == PEER_AP_PING || type == PEER_AP_PONG
                     ? s_on_ping_or_pong (self, from, &message, now)
                 : type == PEER_AP_DIGEST_PLEASE ? s_asked_for_digests (self, from, &message.ap_digest_please)
                 : type == PEER_AP_DIGEST        ? s_digested (self, from, &message.ap_digest)
                                                 : s_pulled (self, from, &message.ap_pull, now);
    self->stats.refused += !sound;
    return sound;
}
