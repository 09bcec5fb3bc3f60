//  recovery: see recovery.h.
//  SPDX-License-Identifier: MPL-2.0
#include "recovery.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/text/text.h"
#include "cluster/view/sound_to.h"
#include "cluster/view/start_number.h"
#include "protocol/status.h"

//  An outdated copy of a data directory has forgotten votes. Running members reject it within this many
//  detection times. After that it votes, because the others may have no quorum without it.
#define S_ABSTAINS 10
#define S_LOADING_SILENCE 3 // Detection times after which a silent member no longer counts as loading
#define S_PATIENCE_MS (CLUSTER_ADMIN_MS - 1000) // Leaves time to tell the operator who has not answered

//  ------------------------------------------------------------------------------------------------
//  The vote and the start of this member

static ballot_t
s_ballot (const uint64_t numbers[2])
{
    return (ballot_t) { numbers[0], numbers[1] };
}

static bool
s_is_only_voter (const cluster_t *self, const view_t *view)
{
    node_id_t voters[2 * VIEW_VOTERS_MAX];
    return view_voters (view, voters) == 1 && voters[0] == self->id;
}

//  An only voter needs no other votes, so it would overrule the others even with an outdated disk. Only they
//  can tell. A member without a data directory may never return, and is not waited for.
static bool
s_must_ask_members (const cluster_t *self, const view_t *view)
{
    if (!s_is_only_voter (self, view))
        return false;
    for (const member_t *member = view->members; member < view->members + view->members_count; member++)
        if (member->id != self->id && member_starts (member))
            return true;
    return false;
}

//  A new node at a member's address shows that the member has lost its data directory.
void
recovery_on_answer (cluster_t *self, node_id_t from, const char *endpoint)
{
    for (const peer_t *peer = self->peers; self->alone_until && peer < self->peers + self->peers_count;
         peer++)
        if (peer->id != self->id
            && (peer->id == from || (endpoint && strcmp (peer->endpoint, endpoint) == 0)))
            self->alone_until = 0;
}

bool
recovery_load_vote (cluster_t *self, const cluster_vote_t *vote, edition_t **committed_p)
{
    consensus_t *reg = &self->reg;
    view_t *view = view_copy (vote->view);
    edition_t *edition = view ? edition_new (view, vote->encoded) : NULL;
    if (!edition)
        return false;
    self->returns = true;
    self->config.self.generation |= start_number_nonce (hash_mix (self->random));
    self->adopted = vote->adopted;
    self->cluster = view->cluster;
    self->state = CLUSTER_JOINING;
    if (vote->adopted && view->members_count > 1 && !LEFT_OUT (adopted_waits))
        self->abstains_until = self->now + S_ABSTAINS * self->config.timing.detection;
    if (s_must_ask_members (self, view))
        self->alone_until = self->now + self->config.restart_wait;
    reg->promised = s_ballot (vote->promised);
    reg->accepted_ballot = s_ballot (vote->accepted);
    reg->accepted_version = vote->accepted_version;
    reg->heard_at = self->now; // Maybe it has just heard a coordinator
    consensus_await (self);
    if (vote->voted) {
        reg->accepted = edition;
        return peers_follow (self, NULL, edition);
    }
    *committed_p = edition;
    return true;
}

bool
recovery_save_vote (cluster_t *self)
{
    consensus_t *reg = &self->reg;
    const edition_t *edition = reg->accepted ? reg->accepted : self->known;
    if (!reg->unkept || !self->port.keep || !edition)
        return true;
    if (consensus_abstains (self))
        return false;
    cluster_vote_t vote = { .promised = { reg->promised.counter, reg->promised.node },
                            .accepted = { reg->accepted_ballot.counter, reg->accepted_ballot.node },
                            .accepted_version = reg->accepted_version,
                            .voted = reg->accepted != NULL,
                            .committed = self->known || self->returns || self->config.before,
                            .listed = cluster_listed_starts (self, edition->view),
                            .level = edition->view->level,
                            .view = edition->view,
                            .encoded = buf_bytes (&edition->bytes) };
    if (self->known && self->known->view->level > vote.level)
        vote.level = self->known->view->level;
    self->cpu_waits.blocked_at = self->now;
    reg->unkept = !self->port.keep (self->port.arg, &vote);
    if (!reg->unkept)
        reg->dirty_since = 0;
    else if (reg->dirty_since == 0)
        reg->dirty_since = self->now;
    return !reg->unkept;
}

//  Start numbers never decrease from one view to the next. If they do, a quorum has continued from disks that
//  were rolled back, and the accepted view belongs to a history that the cluster has abandoned.
static bool
s_is_abandoned (const view_t *accepted, const view_t *committed)
{
    for (uint32_t at = 0; accepted->version >= committed->version && at < accepted->members_count; at++) {
        const member_t *member = view_member (committed, accepted->members[at].id);
        if (member && member_starts (member) > member_starts (&accepted->members[at]))
            return true;
    }
    return false;
}

//  Such a view could win an election and undo the views since. The voter keeps only its promise.
static void
s_drop_abandoned_view (cluster_t *self)
{
    consensus_t *reg = &self->reg;
    if (!self->known || !reg->accepted || !s_is_abandoned (reg->accepted->view, self->known->view)
        || LEFT_OUT (abandoned_view) || !peers_follow (self, self->known, NULL))
        return;
    if (reg->role != CONSENSUS_IDLE)
        consensus_step_down (self);
    edition_drop (&reg->accepted);
    reg->accepted_ballot = (ballot_t) { 0, 0 };
    reg->accepted_version = 0;
    reg->unkept = true;
}

//  Every view passes through an only voter's disk, so a newer one proves that this disk was rolled back. No
//  other voter can bring it up to date, and it must not continue from the older view.
static void
s_accept_forgotten_view (cluster_t *self)
{
    consensus_t *reg = &self->reg;
    if (!self->known || !reg->accepted || self->known->view->version <= reg->accepted->view->version
        || !s_is_only_voter (self, reg->accepted->view) || !peers_follow (self, self->known, self->known))
        return;
    consensus_step_down (self);
    edition_drop (&reg->accepted);
    reg->accepted = edition_hold (self->known);
    reg->accepted_version = self->known->view->version;
    reg->unkept = true;
}

//  A disk that was rolled back by one start counts that start again, as happens when members are stopped in
//  turn for their snapshots. So does a copy that is adopted twice. The coordinator lists only higher numbers,
//  so this start takes the next one. An adopted copy that has missed more is outdated.
static void
s_outbid_lost_start (cluster_t *self, const member_t *member)
{
    uint64_t starts = member_starts (&self->config.self), listed = member_starts (member);
    if (listed < starts || (self->adopted && listed > starts) || !start_number_repeats (starts, listed + 1)
        || cluster_lists_this_start (self, self->known->view))
        return;
    self->config.self.generation += (listed + 1 - starts) << MEMBER_STARTS_SHIFT;
    peer_find (self, self->id)->trust.starts = listed + 1;
}

void
recovery_check_listed (cluster_t *self)
{
    const member_t *member = heartbeat_self (self);
    s_drop_abandoned_view (self);
    s_accept_forgotten_view (self);
    if (self->returns && member)
        s_outbid_lost_start (self, member);
    uint64_t starts = member_starts (&self->config.self);
    //  A later start may have cast votes and acknowledged writes that this copy of the directory lacks.
    if (self->returns && member && member_starts (member) > starts) {
        self->is_outdated |= self->state <= CLUSTER_MEMBER; // Only the first reason to end counts
        cluster_end (self, CLUSTER_REFUSED,
                     "this data directory is an older copy of the member's data; move it away, and the "
                     "member will fetch its data from the others");
        return;
    }
    if (self->state != CLUSTER_MEMBER || !member
        || (self->returns && !HOLDS (start_listed, member_starts (member) == starts)))
        return;
    if (self->returns && cluster_time_state (self) != CLUSTER_TIME_KNOWN)
        return;
    self->reg.unkept = true; // Saving this view completes the adoption of a copied directory
    if (!recovery_save_vote (self))
        return;
    self->listed = true;
    self->alone_until = 0;
    self->generation_at = self->leased_at = self->heartbeat_at = self->now;
}

const view_t *
recovery_newest_view (const cluster_t *self)
{
    const edition_t *newest = self->known, *accepted = self->reg.accepted;
    if (accepted && (!newest || accepted->view->version > newest->view->version))
        newest = accepted;
    return newest ? newest->view : NULL;
}

static bool
s_is_back (const cluster_t *self, node_id_t voter)
{
    const peer_t *peer = peer_find (self, voter);
    return voter == self->id
           || (peer && peer->liveness.met_at
               && self->now - peer->liveness.met_at <= 4 * cluster_heartbeat (self));
}

void
cluster_missing (const cluster_t *self, char *text, size_t room)
{
    const edition_t *newest = self->reg.accepted ? self->reg.accepted : self->known;
    node_id_t voters[2 * VIEW_VOTERS_MAX];
    size_t count = self->returns && newest ? view_voters (newest->view, voters) : 0, back = 0;
    buf_t names = BUF_INIT;
    for (size_t index = 0; index < count; index++) {
        const member_t *member = view_member (newest->view, voters[index]);
        char endpoint[CLUSTER_ENDPOINT_MAX];
        if (s_is_back (self, voters[index]))
            back++;
        else if (member) {
            member_endpoint (member, endpoint);
            text_printf (&names, "%s%s (%s)", names.size ? ", " : "", member->name, endpoint);
        }
    }
    text[0] = 0;
    const char *foreign = cluster_foreign (self);
    if (self->now < self->alone_until)
        snprintf (text, room,
                  "no other member has confirmed that the only voter's data directory is current; start one, "
                  "or this member continues alone in %" PRIu64 " s (cluster.restart_wait)",
                  (self->alone_until - self->now + 999) / 1000);
    else if (count && 2 * back <= count)
        snprintf (
            text, room, "%zu of %zu voters are back; missing: %.*s; its view version is %" PRIu64 "%s%s",
            back, count, (int) names.size, names.size ? (const char *) names.data : "",
            recovery_newest_view (self)->version, *foreign ? "; another cluster answers at " : "", foreign);
    buf_clear (&names);
}

//  ------------------------------------------------------------------------------------------------
//  The trust states of replicas

//  Returns the reported times by partition (sound_to.h), or NULL if all replicas are verified.
static uint64_t *
s_times (const trust_report_t *self)
{
    return self->sound_to.size ? (uint64_t *) (void *) self->sound_to.data : NULL;
}

static bool
s_is_damaged (uint64_t sound_to)
{
    return sound_to == SOUND_DAMAGED && !LEFT_OUT (damage_barred);
}

//  A replica becomes verified when the view makes it the only in-sync one, or removes it from that set.
static void
s_settle (cluster_t *self, peer_t *peer)
{
    const view_t *view = self->known->view;
    uint64_t *sound_to = s_times (&peer->trust);
    const member_t *member = sound_to ? view_member (view, peer->id) : NULL;
    bool any = false;
    if (!member || member_starts (member) != peer->trust.starts)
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
        buf_clear (&peer->trust.sound_to);
}

void
recovery_follow_view (cluster_t *self)
{
    for (uint32_t index = 0; index < self->peers_count; index++)
        s_settle (self, &self->peers[index]);
}

replica_trust_t
recovery_trust (const draft_t *draft, uint32_t partition, node_id_t id)
{
    const peer_t *peer = peer_find (draft->cluster, id);
    const member_t *member = view_member (draft->view, id);
    if (LEFT_OUT (doubts))
        return TRUST_VERIFIED;
    if (!peer || !member || !HOLDS (doubts_start, member_starts (member) == peer->trust.starts))
        return TRUST_UNREPORTED;
    const uint64_t *sound_to = s_times (&peer->trust);
    if (!sound_to || sound_to[partition] == SOUND_WHOLE)
        return TRUST_VERIFIED;
    return s_is_damaged (sound_to[partition]) ? TRUST_DAMAGED : TRUST_UNVERIFIED;
}

static bool
s_may_lack_writes (const draft_t *draft, uint32_t partition, node_id_t id)
{
    replica_trust_t trust = recovery_trust (draft, partition, id);
    return trust == TRUST_UNVERIFIED || trust == TRUST_DAMAGED;
}

bool
recovery_is_unusable (const draft_t *draft, uint32_t partition, node_id_t id)
{
    replica_trust_t trust = recovery_trust (draft, partition, id);
    return trust == TRUST_DAMAGED
           || (trust == TRUST_UNVERIFIED && draft->view->parts[partition].reps_count > 1);
}

bool
recovery_has_usable_replica (const draft_t *draft, uint32_t partition)
{
    const view_t *view = draft->view;
    const part_t *part = &view->parts[partition];
    for (unsigned index = 0; index < part->reps_count; index++) {
        const member_t *member = view_member (view, part->reps[index]);
        if (member && member->status != MEMBER_SUSPECT
            && !recovery_is_unusable (draft, partition, member->id))
            return true;
    }
    return false;
}

bool
cluster_doubts (const cluster_t *self)
{
    const peer_t *peer = peer_find (self, self->id);
    return peer && s_times (&peer->trust);
}

//  ------------------------------------------------------------------------------------------------
//  Reports. Each distinct time appears once, followed by one bit per partition. Usually there is just one.

static size_t
s_bitmap_size (const cluster_t *self)
{
    return (self->config.partitions + 7) / 8;
}

void
recovery_write_report (const cluster_t *self, buf_t *groups)
{
    const uint64_t *sound_to = s_times (&peer_find (self, self->id)->trust);
    size_t size = sizeof (uint64_t) + s_bitmap_size (self);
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

//  Returns false if memory runs out.
static bool
s_decode (const cluster_t *self, bytes_t groups, buf_t *out)
{
    size_t bytes = self->config.partitions * sizeof (uint64_t),
           size = sizeof (uint64_t) + s_bitmap_size (self);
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

//  A report that is based on our view replaces the last one. Any other report may be outdated, so it can only
//  verify replicas, which never become unverified again within one start.
static void
s_merge_report (cluster_t *self, peer_t *peer, uint64_t starts, bool same, buf_t *reported)
{
    trust_report_t *doubts = &peer->trust;
    uint64_t *now = s_times (doubts);
    if (starts > doubts->starts || same) {
        buf_clear (&doubts->sound_to);
        *doubts = (trust_report_t) { starts, *reported };
        *reported = (buf_t) BUF_INIT;
    } else if (reported->size == 0)
        buf_clear (&doubts->sound_to);
    else
        for (uint32_t partition = 0; now && partition < self->config.partitions; partition++)
            now[partition] = bytes_load8 (reported->data + partition * sizeof *now) ? now[partition] : 0;
    s_settle (self, peer);
}

bool
recovery_read_report (cluster_t *self, peer_t *peer, const hb_msg_t *hb)
{
    uint64_t starts = hb->generation >> MEMBER_STARTS_SHIFT;
    buf_t reported = BUF_INIT;
    if (hb->doubts.size % (sizeof (uint64_t) + s_bitmap_size (self)) != 0)
        return false;
    if (!self->known || starts < peer->trust.starts || hb->generation == 0)
        return true;
    if (s_decode (self, hb->doubts, &reported)) // Otherwise the next heartbeat repeats it
        s_merge_report (self, peer, starts, hb->known_version == self->known->view->version, &reported);
    buf_clear (&reported);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  The coordinator decides

typedef struct {
    unsigned doubtful, heard; // Replicas that may lack writes, and how many of those are reachable
    node_id_t verified;       // A reachable verified replica, preferably the primary, or 0
    node_id_t best;           // The reachable unverified replica that was complete most recently, or 0
    uint64_t sound_to;
    const member_t *silent; // One that is not SUSPECT, but has not been heard from just now; NULL: none
} replica_tally_t;

static replica_tally_t
s_tally (const draft_t *draft, uint32_t partition)
{
    const cluster_t *self = draft->cluster;
    const part_t *part = &draft->view->parts[partition];
    replica_tally_t tally = { .doubtful = 0 };
    for (unsigned index = 0; index < part->reps_count; index++) {
        node_id_t id = part->reps[index];
        replica_trust_t trust = recovery_trust (draft, partition, id);
        bool heard = !member_is (draft->view, id, MEMBER_SUSPECT) && coordinator_is_responsive (self, id);
        tally.doubtful += s_may_lack_writes (draft, partition, id);
        if (!heard && trust != TRUST_DAMAGED && !member_is (draft->view, id, MEMBER_SUSPECT)
            && !LEFT_OUT (recovery_silent))
            tally.silent = view_member (draft->view, id);
        if (!heard || trust == TRUST_UNREPORTED)
            continue;
        if (trust == TRUST_VERIFIED) {
            tally.verified = tally.verified && id != part->primary ? tally.verified : id;
            continue;
        }
        uint64_t sound_to = s_times (&peer_find (self, id)->trust)[partition];
        tally.heard++;
        if (HOLDS (doubts_best, sound_to > tally.sound_to) && trust == TRUST_UNVERIFIED) {
            tally.best = id;
            tally.sound_to = sound_to;
        }
    }
    for (uint32_t index = 0; LEFT_OUT (doubts_set) && tally.best && index < draft->view->members_count;
         index++) {
        const member_t *member = &draft->view->members[index];
        if (!member->witness && !part_has (part, member->id) && coordinator_is_responsive (self, member->id))
            tally.best = member->id;
    }
    return tally;
}

//  Makes that member the only in-sync replica. Returns false if this draft cannot change the partition.
static bool
s_keep_only (draft_t *draft, uint32_t partition, node_id_t id)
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

//  Stops waiting for unreachable replicas. Returns false if no unverified one is reachable, or if another
//  replica's member is only late with a heartbeat: it may have newer writes.
static bool
s_keep_best (draft_t *draft, uint32_t partition)
{
    replica_tally_t tally = s_tally (draft, partition);
    return tally.best && !tally.silent && s_keep_only (draft, partition, tally.best);
}

//  Removes the replicas that may lack writes, because a verified one is reachable.
static void
s_drop_unverified (draft_t *draft, uint32_t partition, node_id_t verified)
{
    part_t *part = &draft->view->parts[partition];
    unsigned kept = 0;
    if (!part_raise (draft, partition))
        return;
    if (s_may_lack_writes (draft, partition, part->primary)) {
        part->primary = verified;
        part->learner = 0;
    }
    for (unsigned index = 0; index < part->reps_count; index++)
        if (!s_may_lack_writes (draft, partition, part->reps[index]))
            part->reps[kept++] = part->reps[index];
    part->reps_count = (uint8_t) kept;
}

void
recovery_choose_replica (draft_t *draft, uint32_t partition)
{
    const part_t *part = &draft->view->parts[partition];
    replica_tally_t tally = s_tally (draft, partition);
    if (tally.doubtful == 0 || part->reps_count == 1)
        return;
    draft->cluster->coord.restless = true;
    if (tally.verified)
        s_drop_unverified (draft, partition, tally.verified);
    else if (tally.best
             && HOLDS (doubts_all, tally.heard == part->reps_count)) // A missing one may have newer writes
        s_keep_only (draft, partition, tally.best);
}

//  After a restart of all members, one sends heartbeats only once it is listed, and its port may have refused
//  connections until just now. It gets time to appear, because it may have the only intact replicas.
bool
recovery_may_be_starting (const cluster_t *self, const member_t *member, const peer_t *peer)
{
    //  A heartbeat that precedes its latest MEET may have come from its previous run.
    bool has_appeared = peer->liveness.lives_at && peer->liveness.lives_at >= peer->liveness.met_at;
    return self->returns && member_starts (member) && !has_appeared
           && self->now - self->coord.since <= self->config.timing.detection;
}

bool
recovery_on_reloading (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    (void) message;
    peer_t *peer = peer_find (self, from);
    if (peer)
        peer->liveness.reloading_at = self->now;
    return true;
}

//  Heartbeats that arrive well after the last announcement show that the member is back.
static bool
s_is_reloading (const cluster_t *self, const peer_t *peer)
{
    uint64_t since = peer->liveness.reloading_at;
    return since && !LEFT_OUT (reload_awaited) && self->now - since <= self->config.return_wait
           && peer->liveness.lives_at <= since + 4 * cluster_heartbeat (self);
}

//  A member that keeps crashing while it loads does not restart the wait.
bool
recovery_on_loading (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    (void) message;
    peer_t *peer = peer_find (self, from);
    if (!peer)
        return true;
    uint64_t previous = peer->liveness.loading_at;
    bool has_run = peer->liveness.lives_at >= previous
                   && self->now - previous > self->config.timing.detection;
    if (!previous || has_run || self->now - previous > self->config.return_wait)
        peer->liveness.loading_since = self->now;
    peer->liveness.loading_at = self->now;
    //  Its heartbeats begin before it can act on a view, so they do not show that it is ready.
    if (!LEFT_OUT (start_awaited))
        peer->coord.awaited_until = self->now + self->config.timing.detection / 8
                                    + 2 * cluster_heartbeat (self);
    return true;
}

bool
recovery_was_loading (const cluster_t *self, node_id_t id)
{
    const peer_t *peer = peer_find (self, id);
    return peer && peer->liveness.loading_at
           && self->now - peer->liveness.loading_at <= self->config.timing.detection;
}

//  After loading, a member cannot offer its replicas until it acts on a view in which it is not SUSPECT. The
//  wait covers that time as long as the member is heard, and two more heartbeats for the primaries to ask it.
static bool
s_awaits_load (const cluster_t *self, const member_t *member, peer_t *peer)
{
    uint64_t heard_at = peer->liveness.loading_at;
    if (!heard_at || self->now - peer->liveness.loading_since >= self->config.return_wait
        || LEFT_OUT (load_awaited))
        return false;
    bool is_ready = peer->liveness.lives_at >= heard_at && member->status != MEMBER_SUSPECT;
    if (peer->liveness.met_at > heard_at)
        heard_at = peer->liveness.met_at;
    if (peer->liveness.heard && peer->liveness.heard_at > heard_at)
        heard_at = peer->liveness.heard_at;
    uint64_t silence = peer->liveness.lives_at >= peer->liveness.loading_at ? 1 : S_LOADING_SILENCE;
    //  The last announcement may already have set a later time, which must last until the next one.
    uint64_t until = self->now + 2 * cluster_heartbeat (self);
    if (!is_ready && self->now - heard_at <= silence * self->config.timing.detection
        && until > peer->coord.awaited_until)
        peer->coord.awaited_until = until;
    return self->now < peer->coord.awaited_until;
}

//  True if a member outside the in-sync set is about to return, or has returned so recently that the
//  partition's primary may not have asked it for its replica yet.
static bool
s_expects_member (const draft_t *draft, const part_t *part)
{
    const cluster_t *self = draft->cluster;
    for (uint32_t index = 0; index < draft->view->members_count && !LEFT_OUT (former_awaited); index++) {
        const member_t *member = &draft->view->members[index];
        peer_t *peer = peer_find (self, member->id);
        if (!peer || member->id == self->id || member->witness || part_has (part, member->id))
            continue;
        if (recovery_may_be_starting (self, member, peer) || s_awaits_load (self, member, peer)
            || s_is_reloading (self, peer)
            || (peer->coord.listed_at && self->now - peer->coord.listed_at < cluster_heartbeat (self)))
            return true;
    }
    return false;
}

//  True if the sender's log lacks a commit that the view records, or if its disk has forgotten a whole start.
//  An adopted copy repeats a start by design.
static bool
s_has_lost_writes (const draft_t *draft, const coordinator_request_t *ask)
{
    const view_t *view = draft->view;
    const peer_t *peer = peer_find (draft->cluster, ask->from);
    const member_t *member = view_member (view, ask->from);
    uint64_t committed = view->parts[ask->partition].committed;
    if (committed > ask->node && !numbering_is_jump (&view->numbering, committed, ask->node))
        return true;
    return peer && member && !ask->adopted && peer->coord.repeated_start
           && peer->coord.repeated_start == member_starts (member);
}

static void
s_add_fork (draft_t *draft, const coordinator_request_t *ask)
{
    part_t *part = &draft->view->parts[ask->partition];
    part_fork_t fork = { .last = ask->node,
                         .epoch = (uint32_t) part->epoch,
                         .tenure = (uint32_t) ask->tenure,
                         .alone = part->reps_count == 1,
                         .jumps = part->reps_count == 1,
                         .has_tail = ask->commit < ask->node,
                         .lost = s_has_lost_writes (draft, ask) && !LEFT_OUT (fork_evidence) };
    forks_add (part->forks, fork);
    part->committed = ask->commit;
    part->electable = false;
}

void
recovery_record_fork (draft_t *draft, const coordinator_request_t *ask)
{
    uint32_t partition = ask->partition;
    const part_t *part = &draft->view->parts[partition];
    //  A SUSPECT primary is about to lose its lease, and then its standby is needed.
    if (member_is (draft->view, part->primary, MEMBER_SUSPECT) || s_expects_member (draft, part)
        || !part_raise (draft, partition))
        return;
    s_add_fork (draft, ask);
}

//  No lease has to expire, because the primary has served nothing in this epoch.
void
recovery_grant_claim (draft_t *draft, const coordinator_request_t *ask)
{
    const part_t *part = &draft->view->parts[ask->partition];
    const member_t *member = view_member (draft->view, ask->from);
    if (member && member->status != MEMBER_SUSPECT && !s_expects_member (draft, part)
        && s_keep_only (draft, ask->partition, ask->from))
        s_add_fork (draft, ask);
}

//  Continues a lost partition on one member, from a log that ends at `last`. The fork makes a replica that
//  returns with more of that log save it (diverged.h).
static bool
s_continue_from (draft_t *draft, uint32_t partition, node_id_t id, uint64_t last, uint64_t tenure)
{
    part_t *part = &draft->view->parts[partition];
    if (!s_keep_only (draft, partition, id))
        return false;
    if (LEFT_OUT (recovery_fork))
        return true;
    forks_add (part->forks, (part_fork_t) { .last = last,
                                            .epoch = (uint32_t) part->epoch,
                                            .tenure = (uint32_t) tenure,
                                            .alone = true,
                                            .jumps = true,
                                            .lost = true });
    part->committed = last;
    return true;
}

bool
recovery_wipe (draft_t *draft, uint32_t partition)
{
    if (s_keep_best (draft, partition))
        return true;
    if (s_tally (draft, partition).silent) { // It will soon answer, or become SUSPECT
        draft->cluster->coord.restless = true;
        return false;
    }
    node_id_t node = placement_anyone (draft->view, partition, &draft->loads);
    return node && s_continue_from (draft, partition, node, 0, 0);
}

//  ------------------------------------------------------------------------------------------------
//  An operator accepts the loss of a partition

void
recovery_request_offer (cluster_t *self, node_id_t to, uint32_t partition, uint64_t epoch)
{
    if (to != self->id)
        cluster_send (self, to, PEER_MESSAGE (OFFER_PLEASE, .partition = partition, .epoch = epoch));
    else if (self->port.offer)
        self->port.offer (self->port.arg, partition, epoch);
}

_Static_assert(CLUSTER_ADMIN_MAX <= 32, "peer_coordinator_t.offered has a bit for each request");

static uint32_t
s_request_bit (const cluster_t *self, const order_t *request)
{
    return UINT32_C (1) << (request - self->coord.requests);
}

bool
recovery_on_request (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    if (message->row.partition >= self->config.partitions)
        return false;
    if (!peer_find (self, from))
        cluster_refuse (self, from, "a request from a non-member");
    else
        recovery_request_offer (self, self->id, (uint32_t) message->row.partition, message->row.epoch);
    return true;
}

void
recovery_on_offer (cluster_t *self, const coordinator_request_t *offer)
{
    peer_t *peer = peer_find (self, offer->from);
    for (unsigned index = 0; peer && index < CLUSTER_ADMIN_MAX; index++) {
        order_t *request = &self->coord.requests[index];
        if (request->state != REQUEST_WAITING || request->recovery.partition != offer->partition
            || request->recovery.epoch != offer->epoch)
            continue;
        peer->coord.offered |= s_request_bit (self, request);
        if (offer->node && HOLDS (offer_best, offer->node > request->recovery.offer)) {
            request->recovery.best = offer->from;
            request->recovery.offer = offer->node;
            request->recovery.tenure = offer->tenure;
        }
        coordinator_wake (self);
    }
}

//  A quarantined member is alive, and may have the newest data. Its quarantine ends if it is chosen.
static bool
s_can_offer (const member_t *member)
{
    return member && (member->status != MEMBER_SUSPECT || member->quarantined);
}

//  Starts over if the epoch has changed, or if the member with the best offer has become unreachable.
static void
s_begin_offers (draft_t *draft, order_t *request, uint32_t partition)
{
    cluster_t *self = draft->cluster;
    uint64_t epoch = draft->view->parts[partition].epoch;
    node_id_t best = request->recovery.best;
    if (request->recovery.partition == partition && request->recovery.epoch == epoch
        && (!best
            || (s_can_offer (view_member (draft->view, best)) && coordinator_is_responsive (self, best))))
        return;
    if (request->recovery.partition != partition)
        request->asked_at = 0;
    request->recovery.partition = partition;
    request->recovery.epoch = epoch;
    request->recovery.best = request->recovery.offer = 0;
    for (uint32_t index = 0; index < self->peers_count; index++)
        self->peers[index].coord.offered &= ~s_request_bit (self, request);
}

//  Asks the members that have not answered, once per heartbeat. Returns one of them, or NULL if all have.
static const member_t *
s_collect (draft_t *draft, order_t *request, uint32_t partition)
{
    cluster_t *self = draft->cluster;
    const part_t *part = &draft->view->parts[partition];
    const member_t *missing = NULL;
    bool due = !request->asked_at || self->now - request->asked_at >= cluster_heartbeat (self);
    for (uint32_t index = 0; index < draft->view->members_count; index++) {
        const member_t *member = &draft->view->members[index];
        const peer_t *peer = peer_find (self, member->id);
        bool keeps_leftovers = member_starts (member) || member->id == part->standby;
        if (!keeps_leftovers || member->witness || !s_can_offer (member) || part_has (part, member->id)
            || (peer && peer->coord.offered & s_request_bit (self, request)))
            continue;
        missing = member;
        if (due && peer)
            recovery_request_offer (self, member->id, partition, part->epoch);
    }
    request->asked_at = due ? self->now : request->asked_at;
    return missing;
}

void
recovery_decide (draft_t *draft, order_t *request, uint32_t partition)
{
    request->text[0] = 0; // A failed proposal may have left its text
    if (s_keep_best (draft, partition))
        return;
    s_begin_offers (draft, request, partition);
    const member_t *missing = s_collect (draft, request, partition);
    if (!missing) // A late heartbeat is no reason to give up an in-sync replica
        missing = s_tally (draft, partition).silent;
    const member_t *best = view_member (draft->view, request->recovery.best);
    if (missing && draft->cluster->now - request->at <= S_PATIENCE_MS)
        request->waits = true;
    else if (missing) {
        request->status = ZGRID_TRYAGAIN;
        snprintf (request->text, sizeof request->text, "%s has not answered whether it has a replica",
                  missing->name);
    } else if (best
               && s_continue_from (draft, partition, best->id, request->recovery.offer - 1,
                                   request->recovery.tenure))
        snprintf (request->text, sizeof request->text, "partition %u resumes from an older replica on %s",
                  partition, best->name);
    else if (best || !recovery_wipe (draft, partition)) {
        request->status = ZGRID_UNAVAILABLE;
        snprintf (request->text, sizeof request->text, "no member can take over the partition");
    }
}

//  A request collects offers for one partition at a time. Partitions that need none share one view.
void
recovery_decide_all (draft_t *draft, order_t *request)
{
    cluster_t *self = draft->cluster;
    bool collecting = false, pending = false;
    for (uint32_t partition = 0; partition < draft->view->partitions; partition++) {
        if (recovery_has_usable_replica (draft, partition))
            continue;
        //  It counts as lost only when the lease of its primary has certainly expired.
        if (!self->coord.lost[partition]
            || draft->view->parts[partition].epoch != draft->base->parts[partition].epoch)
            pending = true;
        else if (!s_keep_best (draft, partition) && !collecting) {
            recovery_decide (draft, request, partition);
            collecting = request->waits;
        }
        if (request->status != ZGRID_OK)
            return;
    }
    request->text[0] = 0;
    request->waits = (collecting || pending) && self->now - request->at <= S_PATIENCE_MS;
    if (pending && !request->waits) {
        request->status = ZGRID_TRYAGAIN;
        snprintf (request->text, sizeof request->text,
                  "the leases of the unreachable primaries have not expired yet; try again in a few seconds");
    }
}
