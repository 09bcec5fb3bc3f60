//  doubts: a member that does not sync always (storage.sync) may come back without the last of what it had
//  acknowledged. Its copies are in doubt then: they count only where no copy in sync has gone on living, and
//  none is known to have everything (durability 17 and 18). Copies that need a damaged part of a disk are in
//  doubt too, and never count (durability 14).
//  SPDX-License-Identifier: MPL-2.0
#include "cluster_impl.h"
#include "sound_to.h"

//  The numbers of doubts_t; NULL: no copy is in doubt.
static uint64_t *
s_numbers (const doubts_t *self)
{
    return self->sound_to.size ? (uint64_t *) (void *) self->sound_to.data : NULL;
}

static bool
s_is_damaged (uint64_t sound_to)
{
    return sound_to == SOUND_DAMAGED && !LEFT_OUT (damage_barred);
}

//  Whoever has the only copy in sync has the truth, and whoever has none learns it.
static void
s_settle (cluster_t *self, peer_t *peer)
{
    const view_t *view = self->known->view;
    uint64_t *sound_to = s_numbers (&peer->doubts);
    const member_t *member = sound_to ? view_member (view, peer->id) : NULL;
    bool any = false;
    if (!member || member_starts (member) != peer->doubts.starts)
        return;
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        const part_t *part = &view->parts[partition];
        bool has = part_has (part, peer->id);
        bool counts = has && part->reps_count == 1 && !s_is_damaged (sound_to[partition]);
        if (sound_to[partition] && counts && peer->id == self->id)
            cluster_event (self, EVENT_PARTITION_RECOVERED, partition, peer->id, NULL);
        if (!has || counts)
            sound_to[partition] = 0;
        any = any || sound_to[partition];
    }
    if (!any)
        buf_clear (&peer->doubts.sound_to);
}

void
doubts_settle (cluster_t *self)
{
    for (uint32_t index = 0; index < self->peers_count; index++)
        s_settle (self, &self->peers[index]);
}

typedef enum { S_WHOLE, S_DOUBTFUL, S_UNKNOWN } s_copy_t;

static s_copy_t
s_copy (const draft_t *draft, uint32_t partition, node_id_t id)
{
    const peer_t *peer = peer_find (draft->cluster, id);
    const member_t *member = view_member (draft->view, id);
    if (LEFT_OUT (doubts))
        return S_WHOLE;
    if (!peer || !member || !HOLDS (doubts_start, member_starts (member) == peer->doubts.starts))
        return S_UNKNOWN; // It has just come back
    const uint64_t *sound_to = s_numbers (&peer->doubts);
    return sound_to && sound_to[partition] ? S_DOUBTFUL : S_WHOLE;
}

bool
doubts_has (const draft_t *draft, uint32_t partition, node_id_t id)
{
    return s_copy (draft, partition, id) == S_DOUBTFUL;
}

bool
doubts_has_not (const draft_t *draft, uint32_t partition, node_id_t id)
{
    return s_copy (draft, partition, id) == S_WHOLE;
}

bool
doubts_bar (const draft_t *draft, uint32_t partition, node_id_t id)
{
    return doubts_has (draft, partition, id)
           && (draft->view->parts[partition].reps_count > 1
               || s_is_damaged (s_numbers (&peer_find (draft->cluster, id)->doubts)[partition]));
}

bool
doubts_leave_replica (const draft_t *draft, uint32_t partition)
{
    const view_t *view = draft->view;
    const part_t *part = &view->parts[partition];
    for (unsigned index = 0; index < part->reps_count; index++) {
        const member_t *member = view_member (view, part->reps[index]);
        if (member && member->status != MEMBER_SUSPECT && !doubts_bar (draft, partition, member->id))
            return true;
    }
    return false;
}

bool
cluster_doubts (const cluster_t *self)
{
    const peer_t *peer = peer_find (self, self->id);
    return peer && s_numbers (&peer->doubts);
}

//  ------------------------------------------------------------------------------------------------
//  Heartbeats tell them to whoever may become the coordinator: each number once, with a bit for each
//  partition that has it. Mostly there is only one

static size_t
s_bits (const cluster_t *self)
{
    return (self->config.partitions + 7) / 8;
}

void
doubts_write (const cluster_t *self, buf_t *groups)
{
    const uint64_t *sound_to = s_numbers (&peer_find (self, self->id)->doubts);
    size_t size = sizeof (uint64_t) + s_bits (self);
    for (uint32_t partition = 0; partition < self->config.partitions; partition++) {
        size_t at = 0;
        while (at < groups->size && bytes_load8 (groups->data + at) != sound_to[partition])
            at += size;
        if (sound_to[partition] == 0 || (at == groups->size && !buf_reserve (groups, size)))
            continue;
        if (at == groups->size) {
            memset (groups->data + at, 0, size);
            memcpy (groups->data + at, &sound_to[partition], sizeof (uint64_t));
            groups->size += size;
        }
        groups->data[at + sizeof (uint64_t) + partition / 8] |= (uint8_t) (1u << partition % 8);
    }
}

//  False: without memory.
static bool
s_decode (const cluster_t *self, bytes_t groups, buf_t *out)
{
    size_t bytes = self->config.partitions * sizeof (uint64_t), size = sizeof (uint64_t) + s_bits (self);
    if (groups.size == 0)
        return true;
    if (!buf_reserve (out, bytes))
        return false;
    memset (out->data, 0, bytes);
    out->size = bytes;
    for (const uint8_t *group = groups.data; group < groups.data + groups.size; group += size)
        for (uint32_t partition = 0; partition < self->config.partitions; partition++)
            if (group[sizeof (uint64_t) + partition / 8] >> partition % 8 & 1)
                memcpy (out->data + partition * sizeof (uint64_t), group, sizeof (uint64_t));
    return true;
}

//  They only become fewer while a process lives. A member that knows the same view knows best; what it sent
//  before may be late.
static void
s_accept (cluster_t *self, peer_t *peer, uint64_t starts, bool same, buf_t *told)
{
    doubts_t *doubts = &peer->doubts;
    uint64_t *now = s_numbers (doubts);
    if (starts > doubts->starts || same) {
        buf_clear (&doubts->sound_to);
        *doubts = (doubts_t) { starts, *told };
        *told = (buf_t) BUF_INIT;
    } else if (told->size == 0)
        buf_clear (&doubts->sound_to);
    else
        for (uint32_t partition = 0; now && partition < self->config.partitions; partition++)
            now[partition] = bytes_load8 (told->data + partition * sizeof *now) ? now[partition] : 0;
    s_settle (self, peer);
}

bool
doubts_read (cluster_t *self, peer_t *peer, const hb_msg_t *hb)
{
    uint64_t starts = hb->generation >> MEMBER_STARTS_SHIFT;
    buf_t told = BUF_INIT;
    if (hb->doubts.size % (sizeof (uint64_t) + s_bits (self)) != 0)
        return false;
    if (!self->known || starts < peer->doubts.starts || hb->generation == 0)
        return true;
    if (s_decode (self, hb->doubts, &told)) // Else with the next one
        s_accept (self, peer, starts, hb->known_version == self->known->view->version, &told);
    buf_clear (&told);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  The coordinator decides

typedef struct {
    unsigned doubtful, heard; // Copies in doubt, and those of them whose members are heard
    node_id_t whole;          // A copy that lives, and is not in doubt; 0: none
    node_id_t best;           // Of those in doubt that are heard, the one that lacks least
    uint64_t sound_to;
} s_copies_t;

static s_copies_t
s_look (const draft_t *draft, uint32_t partition)
{
    const cluster_t *self = draft->cluster;
    const part_t *part = &draft->view->parts[partition];
    s_copies_t copies = { .doubtful = 0 };
    for (unsigned index = 0; index < part->reps_count; index++) {
        node_id_t id = part->reps[index];
        s_copy_t copy = s_copy (draft, partition, id);
        bool heard = !member_is (draft->view, id, MEMBER_SUSPECT) && coordinator_is_responsive (self, id);
        copies.doubtful += copy == S_DOUBTFUL;
        if (!heard || copy == S_UNKNOWN)
            continue;
        if (copy == S_WHOLE) {
            copies.whole = copies.whole && id != part->primary ? copies.whole : id;
            continue;
        }
        uint64_t sound_to = s_numbers (&peer_find (self, id)->doubts)[partition];
        copies.heard++;
        if (HOLDS (doubts_best, sound_to > copies.sound_to) && !s_is_damaged (sound_to)) {
            copies.best = id;
            copies.sound_to = sound_to;
        }
    }
    for (uint32_t index = 0; LEFT_OUT (doubts_set) && copies.best && index < draft->view->members_count;
         index++) {
        const member_t *member = &draft->view->members[index];
        if (!member->witness && !part_has (part, member->id) && coordinator_is_responsive (self, member->id))
            copies.best = member->id;
    }
    return copies;
}

bool
doubts_choose (draft_t *draft, uint32_t partition, node_id_t id)
{
    part_t *part = &draft->view->parts[partition];
    if (!part_raise (draft, partition))
        return false;
    part->reps[0] = part->primary = id;
    part->reps_count = 1;
    part->learner = 0;
    draft->cluster->coord.lost[partition] = 0;
    return true;
}

bool
doubts_accept (draft_t *draft, uint32_t partition)
{
    node_id_t best = s_look (draft, partition).best;
    return best && doubts_choose (draft, partition, best);
}

//  Removes the copies in doubt, as another one lives.
static void
s_drop (draft_t *draft, uint32_t partition, node_id_t whole)
{
    part_t *part = &draft->view->parts[partition];
    unsigned kept = 0;
    if (!part_raise (draft, partition))
        return;
    if (doubts_has (draft, partition, part->primary)) {
        part->primary = whole;
        part->learner = 0;
    }
    for (unsigned index = 0; index < part->reps_count; index++)
        if (!doubts_has (draft, partition, part->reps[index]))
            part->reps[kept++] = part->reps[index];
    part->reps_count = (uint8_t) kept;
}

void
doubts_decide (draft_t *draft, uint32_t partition)
{
    const part_t *part = &draft->view->parts[partition];
    s_copies_t copies = s_look (draft, partition);
    if (copies.doubtful == 0 || part->reps_count == 1)
        return;
    draft->cluster->coord.restless = true;
    if (copies.whole)
        s_drop (draft, partition, copies.whole);
    else if (copies.best
             && HOLDS (doubts_all, copies.heard == part->reps_count)) // Else another one may have gone on
        doubts_choose (draft, partition, copies.best);
}
