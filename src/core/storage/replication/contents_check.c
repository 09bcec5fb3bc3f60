//  contents_check: see contents_check.h.
//  SPDX-License-Identifier: MPL-2.0
#include "contents_check.h"

#include "protocol/companion_name.h"
#include "storage/maps/map.h"
#include "diverged.h"

#define S_BATCH_BYTES (32u << 10) // A batch ends with the index bucket that reaches this size
#define S_BATCH_MAX (8 * S_BATCH_BYTES)
#define S_BATCH_WORK (1u << 20) // Bytes of values per batch; hashing them takes less than a millisecond
#define S_BUCKET_WORK 256       // What visiting a bucket counts for, so that a sparse table ends a batch too
#define S_JUDGE_REPEATS 4       // Another in-sync replica is asked after this many questions
#define S_REPEATS 20            // The check is stuck after this many, or ten detection times

typedef enum { S_CONTAINED, S_UNKNOWN, S_DIVERGED } s_verdict_t; // As FINGERPRINTS_ACK encodes it

typedef struct {
    uint64_t hash;
    uint32_t version, checksum;
} s_fingerprint_t;

static s_fingerprint_t
s_fingerprint (const storage_t *self, const entry_t *entry, uint64_t hash)
{
    uint64_t checksum = hash_key (&self->secret, entry_value (entry)) + entry_is_collection (entry);
    return (s_fingerprint_t) { hash, (uint32_t) entry_version (entry), (uint32_t) checksum };
}

//  The holder and the fencing floor of a lock change separately, so each has its own version.
static s_fingerprint_t
s_lock_fingerprint (const storage_t *self, const lock_t *lock, bool of_fence)
{
    uint64_t name = hash_mix (hash_key (&self->secret, lock_map (lock)))
                    + hash_key (&self->secret, lock_key (lock));
    uint64_t checksum = hash_mix (name + (of_fence ? lock->fence : lock->token));
    return (s_fingerprint_t) { lock->hash, (uint32_t) (of_fence ? lock->fence_seq : lock->seq),
                               (uint32_t) checksum };
}

//  ------------------------------------------------------------------------------------------------
//  The replica outside the in-sync set

typedef struct {
    const storage_t *storage;
    uint64_t commit, work;
    buf_t batch, holders, fences;
} s_writer_t;

//  The tables of a former primary also contain entries that were never committed.
static void
s_write_entry (void *arg, const entry_walk_t *walk, lookup_t *found)
{
    s_writer_t *writer = arg;
    const entry_t *entry = found->entry;
    if (entry_version (entry) > writer->commit)
        return;
    s_fingerprint_t fingerprint = s_fingerprint (walk->storage, entry, found->hash);
    buf_add (&writer->batch, &fingerprint, sizeof fingerprint);
    writer->work += entry_value (entry).size;
}

static void
s_write_lock (void *arg, linear_link_t *link)
{
    s_writer_t *writer = arg;
    const lock_t *lock = (const lock_t *) link;
    s_fingerprint_t holder = s_lock_fingerprint (writer->storage, lock, false);
    s_fingerprint_t fence = s_lock_fingerprint (writer->storage, lock, true);
    if (lock->token && lock->seq <= writer->commit)
        buf_add (&writer->holders, &holder, sizeof holder);
    if (lock->fence && lock->fence_seq <= writer->commit)
        buf_add (&writer->fences, &fence, sizeof fence);
    writer->work += lock->key_size;
}

static bool
s_has_failed (const s_writer_t *writer)
{
    return writer->batch.failed || writer->holders.failed || writer->fences.failed;
}

static bool
s_has_room (const s_writer_t *writer)
{
    return writer->batch.size + writer->holders.size + writer->fences.size < S_BATCH_BYTES
           && writer->work < S_BATCH_WORK && !s_has_failed (writer);
}

//  Returns the position in the lock table at which to continue.
static uint64_t
s_write_locks (s_writer_t *writer, const locks_t *locks, uint64_t position)
{
    if (locks->names.count == 0 || LEFT_OUT (contents_locks))
        return LINEAR_TABLE_END;
    for (; position < LINEAR_TABLE_END && s_has_room (writer); writer->work += S_BUCKET_WORK)
        position = linear_table_visit (&locks->names, position, LINEAR_TABLE_END, s_write_lock, writer);
    return position;
}

//  Adds the entries of the walk's map, as far as there is room.
static void
s_write_group (s_writer_t *writer, entry_walk_t *walk)
{
    bytes_t name = map_name (walk->map);
    buf_t *batch = &writer->batch;
    uint32_t head[2] = { (uint32_t) name.size, 0 };
    size_t head_at = batch->size, first_at = head_at + sizeof head + name.size;
    buf_add (batch, head, sizeof head);
    buf_add (batch, name.data, name.size);
    do
        writer->work += S_BUCKET_WORK;
    while (entry_walk_step (walk) && s_has_room (writer));
    if (!batch->failed) {
        head[1] = (uint32_t) ((batch->size - first_at) / sizeof (s_fingerprint_t));
        memcpy (batch->data + head_at, head, sizeof head);
    }
}

static node_id_t
s_judge (const storage_t *self, const partition_t *part)
{
    node_id_t backup = part->recovery->contents.backup;
    bool is_usable = part->role == ROLE_NONE && part_has (&self->cluster.view->parts[part->id], backup);
    return is_usable ? backup : part->primary_id;
}

//  A broken link to the primary must not hold up a drain, or tie up the memory that a move was meant to free.
//  Every in-sync replica has the committed entries, so they take turns.
static void
s_choose_next_judge (const storage_t *self, partition_t *part)
{
    const part_t *row = &self->cluster.view->parts[part->id];
    node_id_t current = s_judge (self, part);
    for (uint32_t at = 0; at < row->reps_count; at++)
        if (row->reps[at] == current)
            part->recovery->contents.backup = row->reps[(at + 1) % row->reps_count];
}

static void
s_post (storage_t *self, const partition_t *part, node_id_t node, peer_message_t *message)
{
    const member_t *member = view_member (self->cluster.view, node);
    if (member && member->actors)
        replica_post (self, part, node, part->id % member->actors, message);
}

//  A merged jump may be only the place where the log on disk begins, which the judge must not compare with
//  the targets that it has jumped to. It still shows that nothing has been committed since.
static part_jump_t
s_last_jump (const partition_t *part)
{
    part_jump_t jump = part->jumps[0];
    return jump.merged && jump.to != part->recovery->left.commit ? (part_jump_t) { .to = 0 } : jump;
}

static void
s_post_fingerprints (storage_t *self, partition_t *part, uint64_t number, const s_writer_t *writer)
{
    const log_history_t *log = &part->recovery->left;
    s_post (self, part, s_judge (self, part),
            PEER_MESSAGE (FINGERPRINTS, .number = number, .commit = log->commit,
                          .is_last = part->recovery->contents.is_last, .batch = buf_bytes (&writer->batch),
                          .holders = buf_bytes (&writer->holders), .fences = buf_bytes (&writer->fences),
                          .last = log->last, .tenure = log->tenure, .jumped_from = s_last_jump (part).from,
                          .jumped_to = s_last_jump (part).to));
}

//  A late batch may still be in transit, so an empty one asks about it (replication 26).
static void
s_ask_about_batch (storage_t *self, partition_t *part, uint64_t now)
{
    part->recovery->contents.sent_at = now;
    s_post_fingerprints (self, part, part->recovery->contents.question, &(s_writer_t) { .storage = self });
}

//  The tables do not change meanwhile, so a lost batch is simply read again. So is one that lacked memory.
static void
s_send_batch (storage_t *self, partition_t *part, uint64_t now)
{
    contents_check_t *check = &part->recovery->contents;
    s_writer_t writer = { .storage = self, .commit = part->recovery->left.commit };
    contents_place_t place = check->place;
    writer.work = check->is_probe ? S_BATCH_WORK : 0; // This leaves no room for fingerprints
    place.lock = s_write_locks (&writer, &part->locks, place.lock);
    entry_walk_t walk = entry_walk_begin (self, part, 0, INDEX_END, s_write_entry, &writer);
    walk.place = place.entry;
    while (entry_walk_open_map (&walk) && s_has_room (&writer))
        if (walk.store)
            s_write_group (&writer, &walk);
        else
            entry_walk_step (&walk);
    place.entry = walk.place;
    check->sent_at = now;
    check->question = ++self->replication->snapshots;
    if (!s_has_failed (&writer)) {
        check->next = place;
        check->is_last = walk.map == NULL && place.lock == LINEAR_TABLE_END;
        s_post_fingerprints (self, part, check->number, &writer);
    }
    buf_clear (&writer.batch);
    buf_clear (&writer.holders);
    buf_clear (&writer.fences);
}

//  `left` is empty if the replica has been saved already, or is only a learner's data. A restore discards
//  all earlier data on purpose. A full disk is no exception: the replica then waits for room to be saved.
static bool
s_is_possible (const storage_t *self, const partition_t *part)
{
    uint64_t last = part->recovery->left.last;
    return last && !replica_precedes_restore (self, last) && !LEFT_OUT (contents_saved);
}

static bool
s_is_due (const storage_t *self, const partition_t *part)
{
    return replica_state_is_leftover (part->state) && !part->recovery->contents.has_passed
           && s_is_possible (self, part);
}

bool
contents_check_keeps_surplus (const storage_t *self, partition_t *part)
{
    part->recovery->contents.is_surplus = s_is_possible (self, part) && !LEFT_OUT (contents_moved);
    return part->recovery->contents.is_surplus;
}

bool
contents_check_allows_discard (storage_t *self, partition_t *part, uint64_t now)
{
    if (!s_is_due (self, part))
        return !part->recovery->diverged;
    if (part->recovery->contents.number == 0 || part->recovery->contents.is_probe) {
        part->recovery->contents.is_probe = false;
        part->recovery->contents.number = ++self->replication->snapshots;
        s_send_batch (self, part, now);
    }
    return false;
}

//  A replica that was loaded waits for up to a minute before it is resynced or dropped. Another history must
//  be reported sooner, and the end of the log shows that, so an empty batch is enough.
static void
s_probe (storage_t *self, partition_t *part, uint64_t now)
{
    contents_check_t *check = &part->recovery->contents;
    if (check->is_probe && part->role != ROLE_NONE) // The primary would postpone a learner's snapshot for it
        check->number = 0;
    if (check->number || check->was_probed || part->role != ROLE_NONE
        || !replica_is (part, REPLICA_HEAD_START) || !s_is_due (self, part))
        return;
    check->is_probe = check->was_probed = true;
    check->number = ++self->replication->snapshots;
    s_send_batch (self, part, now);
}

//  A leaving member takes all its replicas with it, so it also checks those that it would otherwise keep.
void
contents_check_tick (storage_t *self, partition_t *part, uint64_t now)
{
    contents_check_t *check = &part->recovery->contents;
    bool is_leaving = member_is (self->cluster.view, self->cluster.self, MEMBER_LEAVING);
    bool is_stuck = check->unanswered >= S_REPEATS;
    if (is_leaving && !contents_check_allows_discard (self, part, now))
        replica_request (self, part, check->is_unjudged || is_stuck ? PEER_STAY : PEER_LINGER, 0, now);
    s_probe (self, part, now);
    if (check->number == 0 || now - check->sent_at < self->config.silence / 2 || !s_is_due (self, part))
        return;
    //  Only the primary can judge a loaded replica, because its log may be about to jump.
    bool is_urgent = part->role == ROLE_NONE && (check->is_surplus || is_leaving) && !check->is_unjudged;
    if (is_urgent && ++check->unanswered % S_JUDGE_REPEATS == 0)
        s_choose_next_judge (self, part);
    if (is_urgent && is_stuck && !self->config.member) // Without a disk, waiting could not save anything
        check->has_passed = true;
    else
        s_ask_about_batch (self, part, now);
}

static void
s_on_answer (storage_t *self, partition_t *part, const fingerprints_ack_msg_t *answer, uint64_t now)
{
    contents_check_t *check = &part->recovery->contents;
    if (check->number == 0 || !s_is_due (self, part))
        return;
    if (answer->number == check->question) // It has overtaken the batch, which must therefore be lost
        s_send_batch (self, part, now);
    if (answer->number != check->number)
        return;
    check->unanswered = 0;
    check->is_unjudged = false;
    if (answer->verdict >= S_DIVERGED)
        diverged_mark (self, part, LOG_DIVERGED);
    else if (check->is_probe)
        check->number = 0;
    else if (answer->verdict == S_UNKNOWN && self->config.member)
        diverged_mark (self, part, LOG_UNKNOWN);
    else if (check->is_last)
        check->has_passed = true;
    else {
        check->place = check->next;
        check->number = ++self->replication->snapshots;
        s_send_batch (self, part, now);
    }
}

//  ------------------------------------------------------------------------------------------------
//  The judge, which is usually the primary

typedef struct {
    uint64_t hash;
    const entry_t *entry;
} s_search_t;

static void
s_match_hash (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_search_t *search = arg;
    (void) slot;
    if (hash == search->hash)
        search->entry = entry;
}

//  may_lack: this replica may have removed the key since the other one left.
static bool
s_conflicts (const storage_t *self, store_t *store, s_fingerprint_t theirs, uint64_t commit, bool may_lack)
{
    s_search_t search = { .hash = theirs.hash };
    if (store)
        index_visit (&store->index, index_position (theirs.hash), s_match_hash, &search);
    if (!search.entry)
        return !may_lack;
    uint64_t version = entry_version (search.entry);
    return version <= commit && (uint32_t) version == theirs.version
           && s_fingerprint (self, search.entry, theirs.hash).checksum != theirs.checksum;
}

//  Returns false if the batch is malformed.
static bool
s_compare_batch (storage_t *self, const partition_t *part, const fingerprints_msg_t *message, bool *conflicts)
{
    //  Only a primary records its last removal, so a backup must assume that any entry was one.
    uint64_t removed = part->role == ROLE_PRIMARY ? part->removed : part->sequence;
    bytes_t rest = message->batch;
    while (rest.size) {
        uint32_t head[2];
        if (!bytes_take (&rest, head, sizeof head) || head[0] > rest.size)
            return false;
        bytes_t name = bytes_of (rest.data, head[0]);
        rest = bytes_of (rest.data + name.size, rest.size - name.size);
        store_t *store = map_find_store (self, part, name);
        //  Freeing the nodes of a collection does not count as a removal.
        bool may_lack = removed > message->commit || is_companion (name);
        for (uint32_t at = 0; at < head[1]; at++) {
            s_fingerprint_t theirs;
            if (!bytes_take (&rest, &theirs, sizeof theirs))
                return false;
            *conflicts = *conflicts || s_conflicts (self, store, theirs, message->commit, may_lack);
        }
    }
    return true;
}

//  A missing lock conflicts only if none has been released since. A missing fence may have expired.
static bool
s_lock_conflicts (const storage_t *self, const locks_t *locks, s_fingerprint_t theirs, uint64_t commit,
                  bool of_fence)
{
    const linear_link_t *link = locks->names.count ? linear_table_find (&locks->names, theirs.hash) : NULL;
    while (link && ((const lock_t *) link)->hash != theirs.hash)
        link = link->next;
    if (!link)
        return !of_fence && locks->released <= commit;
    const lock_t *lock = (const lock_t *) link;
    s_fingerprint_t own = s_lock_fingerprint (self, lock, of_fence);
    return (of_fence ? lock->fence_seq : lock->seq) <= commit && own.version == theirs.version
           && own.checksum != theirs.checksum;
}

//  Returns false if the list is malformed.
static bool
s_compare_locks (const storage_t *self, const partition_t *part, const fingerprints_msg_t *message,
                 bool of_fence, bool *conflicts)
{
    bytes_t rest = of_fence ? message->fences : message->holders;
    for (s_fingerprint_t theirs; bytes_take (&rest, &theirs, sizeof theirs);)
        *conflicts = *conflicts || s_lock_conflicts (self, &part->locks, theirs, message->commit, of_fence);
    return rest.size == 0;
}

static s_verdict_t
s_judge_log (const storage_t *self, const partition_t *part, const fingerprints_msg_t *message)
{
    const log_history_t own = { .source = LOG_OF_PRIMARY, .last = part->sequence, .jumps = part->jumps };
    const log_history_t former = { .source = LOG_OF_FORMER_REPLICA,
                                   .last = message->last,
                                   .commit = message->commit,
                                   .tenure = message->tenure,
                                   .jump = { .from = message->jumped_from, .to = message->jumped_to } };
    log_order_t order = log_history_compare (&former, &own, self->cluster.view);
    return order == LOG_DIVERGED ? S_DIVERGED : order == LOG_UNKNOWN ? S_UNKNOWN : S_CONTAINED;
}

//  While a backup is being restored, the primary does not have all its entries yet.
static bool
s_on_batch (storage_t *self, partition_t *part, node_id_t from, const fingerprints_msg_t *message,
            uint64_t now)
{
    const member_t *sender = view_member (self->cluster.view, from);
    bool conflicts = false;
    if (message->batch.size + message->holders.size + message->fences.size > S_BATCH_MAX || !sender->actors
        || !s_compare_batch (self, part, message, &conflicts)
        || !s_compare_locks (self, part, message, false, &conflicts)
        || !s_compare_locks (self, part, message, true, &conflicts))
        return false;
    s_verdict_t verdict = self->cluster.restoring ? S_CONTAINED
                          : conflicts             ? S_DIVERGED
                                                  : s_judge_log (self, part, message);
    s_post (self, part, from, PEER_MESSAGE (FINGERPRINTS_ACK, .number = message->number, .verdict = verdict));
    if (part->role == ROLE_PRIMARY && from == part->copies->learner.id)
        replica_snapshot_postpone (self, part, message->is_last || verdict != S_CONTAINED, now);
    return true;
}

//  A backup's tables lag behind its log, so it stays silent until they have what the sender has committed.
static bool
s_can_judge (const partition_t *part, const fingerprints_msg_t *message)
{
    return part->role == ROLE_PRIMARY
           || (part->role == ROLE_BACKUP && !replica_is_unchecked (part) && part->commit >= message->commit);
}

bool
contents_check_receive (storage_t *self, node_id_t from, const peer_message_t *message, uint64_t now)
{
    partition_t *part = replica_find (self, message->row.partition);
    if (!part)
        return false;
    if (message->row.epoch != part->epoch)
        return true;
    if (message->type == PEER_FINGERPRINTS)
        return !s_can_judge (part, &message->fingerprints)
               || s_on_batch (self, part, from, &message->fingerprints, now);
    if (from == part->primary_id || from == s_judge (self, part))
        s_on_answer (self, part, &message->fingerprints_ack, now);
    return true;
}
