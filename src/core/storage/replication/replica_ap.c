//  replica_ap: connects the maps in ap mode with the rest of a storage: with other members, with the node's
//  limits, and with the disk.
//  SPDX-License-Identifier: MPL-2.0
#include "storage/ap/ap.h"
#include "storage/limits/storage_limits.h"
#include "storage/commit/held_replies.h"
#include "replica.h"

#define S_HELD_MAX (4u << 20) // Further messages are dropped, and their requests are repeated

//  Precedes each encoded message in `ap_held` (replication_impl.h).
typedef struct {
    uint64_t batch;
    node_id_t to;
    uint32_t actor, size;
} held_message_t;

//  Replies to changes wait in a queue behind those of the partitions. What is committed there is the last
//  batch on disk.
static partition_t *
s_queue (const storage_t *self)
{
    return &self->partitions[self->local_partitions];
}

static void
s_hold (storage_t *self, node_id_t to, uint32_t actor, const peer_message_t *message)
{
    buf_t *held = &self->replication->ap_held;
    held_message_t head = { .batch = self->logs.ap_batch, .to = to, .actor = actor };
    size_t begin = held->size;
    buf_add (held, &head, sizeof head);
    peer_encode (held, message);
    if (held->failed || held->size > S_HELD_MAX) {
        held->size = begin;
        held->failed = false;
        return;
    }
    head.size = (uint32_t) (held->size - begin - sizeof head);
    memcpy (held->data + begin, &head, sizeof head);
}

static void
s_release (storage_t *self, uint64_t batch)
{
    buf_t *held = &self->replication->ap_held;
    size_t at = 0;
    for (held_message_t head; at < held->size; at += sizeof head + head.size) {
        memcpy (&head, held->data + at, sizeof head);
        if (head.batch > batch) {
            held->size -= at;
            memmove (held->data, held->data + at, held->size);
            return;
        }
        buf_t *out = replica_out_plain (self, head.to, head.actor);
        if (out)
            buf_add (out, held->data + at + sizeof head, head.size);
    }
    buf_clear (held);
}

//  A former replica drops its entries once the others confirm that they have them. It may have the only copy
//  on disk, so a confirmation waits until this member's entries are on disk too.
static void
s_send (void *arg, node_id_t to, uint32_t actor, const peer_message_t *message, bool confirms)
{
    storage_t *self = arg;
    if (confirms && self->config.durable == DURABLE_ALWAYS && s_queue (self)->commit < self->logs.ap_batch
        && !LEFT_OUT (ap_confirmed)) {
        s_hold (self, to, actor, message);
        return;
    }
    buf_t *out = replica_out_plain (self, to, actor);
    if (out)
        peer_encode (out, message);
}

//  A learner cannot join without its AP entries, so they get the same room as the chunks of its snapshot.
static room_verdict_t
s_room (void *arg, uint32_t local, uint64_t entries, uint64_t bytes, ap_change_t change, uint64_t now)
{
    storage_t *self = arg;
    room_t room = { entries, bytes };
    if (change != AP_MERGE)
        return storage_make_room_of_node (self, room, change == AP_PIPELINED_WRITE, now);
    if (self->partitions[local].role != ROLE_LEARNER)
        return storage_make_room_for_merge (self, room, now);
    room_verdict_t verdict = limits_admit_chunk (self, &self->partitions[local], bytes, now);
    if (verdict == ROOM_NODE_FULL)
        storage_alarm_copy (self, now);
    return verdict;
}

static buf_t *
s_journal (void *arg, uint32_t partition, bool must)
{
    storage_t *self = arg;
    if (self->logs.halt == HALT_FAILED || (self->logs.halt && !must))
        return NULL;
    if (!self->cluster.waits) // Else the actor's turn sends it
        replica_touch (self, &self->partitions[partition / self->config.actors]);
    self->logs.ap_batch = ++self->logs.batch;
    return self->cluster.port.journal (self->cluster.port.arg, self->logs.batch);
}

static ap_port_t
s_port (storage_t *self)
{
    bool joined = self->replication->joined;
    return (ap_port_t) { .arg = self,
                         .send = s_send,
                         .room = joined ? s_room : NULL,
                         .journal = joined && self->config.durable ? s_journal : NULL };
}

//  False: out of memory.
static bool
s_begin (storage_t *self, const uint8_t seed[HASH_SEED_SIZE])
{
    const storage_config_t *config = &self->config;
    ap_config_t ap = { .index = config->index,
                       .actors = config->actors,
                       .partitions = config->partitions,
                       .maps_max = config->maps_max,
                       .regex = config->regex,
                       .budgets = config->budgets,
                       .value_max = config->value_max,
                       .grace = config->ap_grace,
                       .round = config->ap_round };
    ap_port_t port = s_port (self);
    self->ap = ap_new (&ap, seed, self->cluster.self, &port);
    //  From now on local readers must send requests: they cannot read these maps
    if (self->ap)
        atomic_store (&self->ap_declared, true);
    return self->ap != NULL;
}

bool
replica_ap_prepare (storage_t *self, const view_t *view)
{
    bool declared = false;
    for (uint32_t at = 0; at < view->maps_count; at++)
        declared = declared || view->maps[at].mode == MAP_AP;
    return !declared || self->ap || s_begin (self, view->seed);
}

void
replica_ap_review_alarm (storage_t *self)
{
    const bool is_stranded = ap_has_stranded_writes (self->ap);
    if (is_stranded && !self->alarms.list[FINDING_AP_STRANDED - ALARM_FIRST].stands)
        alarms_raise (&self->alarms, FINDING_AP_STRANDED, 0, 0, bytes_str (""), self->cluster.now);
    alarms_stand (&self->alarms, FINDING_AP_STRANDED, is_stranded);
}

//  ------------------------------------------------------------------------------------------------
//  The disk

void
storage_return (storage_t *self, timestamps_t moment, uint64_t left)
{
    self->replication->returned = moment;
    self->replication->left = left;
}

bool
replica_ap_restore (storage_t *self, const journal_record_t *record, uint64_t now)
{
    if (record->what != JOURNAL_AP)
        return true;
    if (!self->ap) {
        if (!s_begin (self, self->config.seed))
            return false;
        ap_return (self->ap, self->replication->returned, self->replication->left);
    }
    return ap_restore (self->ap, record, now);
}

void
replica_ap_join (storage_t *self)
{
    ap_port_t port = s_port (self);
    if (self->ap)
        ap_join (self->ap, self->cluster.self, &port);
}

void
replica_ap_synced (storage_t *self, uint64_t batch)
{
    s_queue (self)->commit = batch;
    s_release (self, batch);
    replica_answer (self, s_queue (self));
}

void
replica_ap_lost (storage_t *self)
{
    replica_abandon (self, s_queue (self));
}

bool
replica_ap_cut (storage_t *self, uint32_t place)
{
    self->replication->cut_ap = place;
    if (self->ap)
        ap_cut (self->ap, place - self->config.partitions);
    return true;
}

bool
replica_ap_cut_next (storage_t *self, buf_t *out)
{
    if (self->ap && ap_cut_next (self->ap, out, self->config.move_bytes))
        return true;
    journal_record_t whole = { .partition = (uint16_t) self->replication->cut_ap, .what = JOURNAL_WHOLE };
    journal_record_end (out, journal_record_begin (&whole, out));
    self->replication->cut_ap = 0;
    return false;
}
