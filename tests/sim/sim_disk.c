//  sim_disk: the disks of machines, which outlive processes: the vote, one log and snapshots, in the
//  formats and by the rules of the production code (core/data/journal_files). Syncs take their time. When a
//  process ends, what was not synced may be there, may be torn at any byte, or may hold anything.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/fault_rules.h"
#include "cluster/view/sound_to.h"
#include "cluster/view/start_number.h"
#include "data/journal_files/journal_reader.h"
#include "data/journal_files/journal_table.h"
#include "sim.h"
#include "sim_clocks.h"
#include "sim_rollback.h"

#define S_LOG_MAX 3000 // Bytes of a partition's log from which it gets a new snapshot
#define S_PARTS_MAX 512
#define S_SECOND 300000 // Microseconds between two syncs with storage.sync=second: schedules are short
#define S_NEVER 4000000 // With storage.sync=no, at most

//  A snapshot: pieces, each with its time and size in front.
typedef struct {
    uint32_t partition;
    uint64_t number;
    buf_t pieces;
    bool damaged; // Its end is missing, and no start has found that
} s_part_t;

struct disk {
    uint64_t id;     // Of the folder
    uint64_t member; // Of the member
    uint64_t starts;
    bool voted; // It has a vote
    cluster_vote_t vote;
    view_t *view; // Of the vote
    buf_t log;
    uint64_t synced; // Bytes of it
    journal_table_t table;
    s_part_t parts[S_PARTS_MAX];
    uint32_t parts_count;
    //  As the file `unsynced` in the folder
    bool later;
    uint64_t sound_to[SIM_PARTITIONS_MAX], sound_now[SIM_PARTITIONS_MAX]; // And as it was at the start
    uint64_t table_at; // Where a start has written the whole table, as into a new file; 0: nowhere
    uint64_t harmed_at;
    bool harmed, lost, copied, accepts; // See disk_state, and disk_accept_loss
    disk_t *snapshot;                   // See disk_take_snapshot
    //  While a process uses it
    buf_t waiting; // Records for the next block
    bool syncing;
    uint64_t syncing_upto;                                   // Bytes
    uint64_t given[SIM_ACTORS_MAX], written[SIM_ACTORS_MAX], // Last batch of each actor in `waiting`,
        syncing_batch[SIM_ACTORS_MAX], told[SIM_ACTORS_MAX]; // in the log, in the running sync, and reported
    bool cutting;
    bool halted, full;    // Actors refuse writes; not even the space that was held back takes any
    uint64_t hangs_since; // 0: it does not hang
    uint64_t sync_time;   // Of a slow disk; 0: it is fast
    uint64_t slow_time;   // The sum of its slow syncs, including one in progress
    uint64_t slow_until;  // When the last of them ends
    uint64_t vote_at;     // When a slow disk will have stored the vote; 0: none is being written
    uint64_t vote_key;    // Identifies that vote
    uint64_t sync_at;     // Its next sync, if it acknowledges before; 0: none is due
    enum { S_OPEN, S_SETTLED, S_SYNCING } settled[SIM_PARTITIONS_MAX]; // See storage_settled
};

static uint64_t
s_clock (const sim_t *sim)
{
    return 1000000000 + sim->now / 1000;
}

//  ------------------------------------------------------------------------------------------------
//  Writing

static void
s_write_block (sim_t *sim, disk_t *self, bytes_t records)
{
    uint8_t head[JOURNAL_BLOCK];
    journal_block_t block = { .position = self->log.size, .synced = self->synced, .clock = s_clock (sim) };
    journal_block_encode (&block, self->id, &records, records.size != 0, head);
    journal_table_note (&self->table, self->log.size, records);
    buf_add (&self->log, head, sizeof head);
    buf_add (&self->log, records.data, records.size);
    assert (!self->log.failed);
}

static void
s_write (sim_t *sim, disk_t *self)
{
    if (self->waiting.size)
        s_write_block (sim, self, buf_bytes (&self->waiting));
    buf_reset (&self->waiting);
    memcpy (self->written, self->given, sizeof self->written);
}

static event_fn s_on_synced, s_on_room, s_on_second;

static void
s_set_full (process_t *process, bool full);

//  What was settled when the sync began is on disk.
static void
s_say_sound (disk_t *self)
{
    for (uint32_t at = 0; at < SIM_PARTITIONS_MAX; at++)
        if (self->settled[at] == S_SYNCING) {
            self->settled[at] = S_OPEN;
            self->sound_to[at] = 0;
        }
}

static void
s_sync (process_t *process)
{
    sim_t *sim = process->sim;
    disk_t *self = process->disk;
    if (!self->halted && !self->syncing && sim->faults_on && sim->plan.full_disk > 0
        && chance_of (&sim->chance.disks, sim->plan.full_disk))
        s_set_full (process, true);
    if (self->full)
        return;
    if (!self->syncing || !disk_is_later (sim, process->slot))
        s_write (sim, self);
    if (self->syncing)
        return;
    for (uint32_t at = 0; at < SIM_PARTITIONS_MAX; at++)
        self->settled[at] = self->settled[at] == S_OPEN ? S_OPEN : S_SYNCING;
    if (self->synced == self->log.size) {
        s_say_sound (self);
        return;
    }
    self->syncing = true;
    self->table.joins = false;
    self->sync_at = 0;
    self->syncing_upto = self->log.size;
    memcpy (self->syncing_batch, self->written, sizeof self->written);
    event_t *event = event_new (s_on_synced, bytes_of (NULL, 0));
    event->process = process->index;
    uint64_t most = sim->faults_on && chance_of (&sim->chance.disks, 0.03) ? sim->plan.slow_sync : 3000;
    self->slow_time += self->sync_time;
    self->slow_until = sim->now + self->sync_time;
    sim_at (sim, sim->now + self->sync_time + chance_between (&sim->chance.disks, 50, most), event);
}

static void
s_tell (process_t *process, item_t kind, uint32_t actor, uint64_t number)
{
    event_t *item = event_new (actor_on_item, bytes_of (NULL, 0));
    item->kind = kind;
    item->process = process->index;
    item->actor = actor;
    item->a = number;
    item->b = process->sim->now;
    sim_at (process->sim, process->sim->now + chance_between (&process->sim->chance.disks, 10, 500), item);
}

static void
s_tell_done (process_t *process, const uint64_t *batches)
{
    disk_t *self = process->disk;
    for (uint32_t actor = 0; actor < process->actors_count; actor++)
        if (batches[actor] > self->told[actor]) {
            self->told[actor] = batches[actor];
            s_tell (process, ITEM_SYNCED, actor, self->told[actor]);
        }
}

bool
disk_is_later (const sim_t *sim, uint32_t slot)
{
    return sim->plan.later >> slot & 1;
}

//  It has become known which copies count, and the disk does not say so yet.
static bool
s_is_settled (const disk_t *self)
{
    for (uint32_t at = 0; at < SIM_PARTITIONS_MAX; at++)
        if (self->settled[at] == S_SETTLED)
            return true;
    return false;
}

//  storage.sync is second, or no: what is written is acknowledged, and synced later. Not the end of a
//  learner's copy (durability 7).
static void
s_write_later (process_t *process)
{
    sim_t *sim = process->sim;
    disk_t *self = process->disk;
    if (self->full || self->syncing) // The journal waits for the disk
        return;
    s_write (sim, self);
    if ((self->table.joins && !LEFT_OUT (learner_synced)) || s_is_settled (self)) {
        s_sync (process);
        return;
    }
    s_tell_done (process, self->written);
    if (self->sync_at || self->synced == self->log.size)
        return;
    bool never = sim->plan.never >> process->slot & 1;
    self->sync_at = sim->now + (never ? chance_between (&sim->chance.disks, S_SECOND, S_NEVER) : S_SECOND);
    event_t *event = event_new (s_on_second, bytes_of (NULL, 0));
    event->process = process->index;
    event->a = self->sync_at;
    sim_at (sim, self->sync_at, event);
}

static void
s_on_second (sim_t *sim, event_t *event)
{
    process_t *process = sim->processes[event->process];
    if (process->alive && process->disk->sync_at == event->a)
        s_sync (process);
    event_free (event);
}

//  Full for a while: actors are told, and nothing is written, unless space was held back.
static void
s_set_full (process_t *process, bool full)
{
    sim_t *sim = process->sim;
    process->disk->halted = full;
    process->disk->full = full && !(sim->plan.mishaps && chance_of (&sim->chance.disks, 0.5));
    for (uint32_t actor = 0; actor < process->actors_count; actor++)
        s_tell (process, ITEM_HALT, actor, full ? HALT_FULL : HALT_NONE);
    if (!full)
        return;
    sim->totals.full_disks++;
    event_t *event = event_new (s_on_room, bytes_of (NULL, 0));
    event->process = process->index;
    sim_at (sim, sim->now + chance_between (&sim->chance.disks, 100000, 8000000), event);
}

static void
s_on_room (sim_t *sim, event_t *event)
{
    process_t *process = sim->processes[event->process];
    event_free (event);
    if (!process->alive)
        return;
    s_set_full (process, false);
    s_sync (process);
}

static void
s_on_synced (sim_t *sim, event_t *event)
{
    process_t *process = sim->processes[event->process];
    disk_t *self = process->disk;
    if (process->alive && self->hangs_since) {
        sim_at (sim, sim->now + SIM_SECOND / 10, event);
        return;
    }
    event_free (event);
    if (!process->alive)
        return;
    self->syncing = false;
    self->synced = self->syncing_upto;
    sim->totals.syncs++;
    s_say_sound (self);
    s_tell_done (process, self->syncing_batch);
    uint32_t due = self->cutting ? UINT32_MAX : journal_table_due (&self->table, self->log.size, S_LOG_MAX);
    if (due != UINT32_MAX && chance_of (&sim->chance.disks, 0.3)) {
        self->cutting = true;
        s_tell (process, ITEM_CUT, due % sim->plan.partitions % process->actors_count, due);
    }
    if (self->synced == self->log.size && self->waiting.size == 0)
        s_write_block (sim, self, bytes_of (NULL, 0)); // It says that all of it is there
    else if (disk_is_later (sim, process->slot))
        s_write_later (process);
    else
        s_sync (process);
}

static void
s_tell_halt (process_t *process, halt_t halt)
{
    for (uint32_t actor = 0; actor < process->actors_count; actor++)
        s_tell (process, ITEM_HALT, actor, halt);
}

static void
s_on_hang_noticed (sim_t *sim, event_t *event)
{
    process_t *process = sim->processes[event->process];
    if (process->alive && process->disk->hangs_since == event->a)
        s_tell_halt (process, HALT_FULL);
    event_free (event);
}

void
disk_hang (process_t *process, bool hangs)
{
    sim_t *sim = process->sim;
    process->disk->hangs_since = hangs ? sim->now : 0;
    if (!hangs) {
        s_tell_halt (process, HALT_NONE);
        return;
    }
    event_t *event = event_new (s_on_hang_noticed, bytes_of (NULL, 0));
    event->process = process->index;
    event->a = sim->now;
    //  The millisecond keeps this notice from racing with a recovery after exactly five seconds.
    sim_at (sim, sim->now + 5 * SIM_SECOND + 1000, event);
}

void
disk_stop_journal (process_t *process)
{
    process->disk->hangs_since = process->sim->now;
}

void
disk_slow_down (process_t *process, uint64_t sync_time)
{
    process->disk->sync_time = sync_time;
    process->disk->vote_at = 0;
}

uint64_t
disk_slow_time (const process_t *process)
{
    const disk_t *self = process->disk;
    uint64_t now = process->sim->now;
    return self->slow_time - (self->slow_until > now ? self->slow_until - now : 0);
}

static void
s_on_probed (sim_t *sim, event_t *event)
{
    process_t *process = sim->processes[event->process];
    if (process->alive && process->disk->hangs_since) {
        sim_at (sim, sim->now + SIM_SECOND / 10, event);
        return;
    }
    if (process->alive)
        s_tell (process, ITEM_PROBED, 0, 0);
    event_free (event);
}

void
disk_probe (actor_t *actor)
{
    process_t *process = actor->process;
    if (!process->disk || !storage_begin_disk_probe (actor->storage, process_local (process)))
        return;
    event_t *event = event_new (s_on_probed, bytes_of (NULL, 0));
    event->process = process->index;
    sim_at (process->sim, process->sim->now + process->disk->sync_time + 1000, event);
}

//  A vote takes two syncs. As in journal_votes.c, a newer one has to wait for the one that is being written.
static bool
s_is_writing_vote (const sim_t *sim, disk_t *self, const cluster_vote_t *vote)
{
    uint64_t key = vote->view->version << 32 ^ vote->promised[0] << 16 ^ vote->accepted[0];
    if (!self->sync_time || (self->vote_at && sim->now >= self->vote_at && key == self->vote_key)) {
        self->vote_at = 0;
        return false;
    }
    if (sim->now >= self->vote_at) {
        self->vote_at = sim->now + 2 * self->sync_time;
        self->vote_key = key;
    }
    return true;
}

static bool
s_take_settled (actor_t *actor)
{
    buf_t *settled = storage_settled (actor->storage);
    bool any = settled->size > 0;
    for (size_t at = 0; at < settled->size; at += sizeof (uint32_t)) {
        uint32_t partition;
        memcpy (&partition, settled->data + at, sizeof partition);
        actor->process->disk->settled[partition] = S_SETTLED;
    }
    buf_reset (settled);
    return any;
}

void
disk_take (actor_t *actor)
{
    disk_t *self = actor->process->disk;
    rollback_save_diverged (actor);
    if (!self || (!s_take_settled (actor) && actor->journal.size == 0))
        return;
    buf_add (&self->waiting, actor->journal.data, actor->journal.size);
    buf_reset (&actor->journal);
    self->given[actor->index] = actor->batch;
    if (disk_is_later (actor->process->sim, actor->process->slot))
        s_write_later (actor->process);
    else if (!self->syncing)
        s_sync (actor->process);
}

bool
disk_keep (void *arg, const cluster_vote_t *vote)
{
    process_t *process = arg;
    disk_t *self = process->disk;
    if (self->hangs_since || s_is_writing_vote (process->sim, self, vote)
        || (process->sim->faults_on && chance_of (&process->sim->chance.disks, 0.01)))
        return false;
    if (LEFT_OUT (vote_synced) && self->voted && chance_of (&process->sim->chance.disks, 0.7))
        return true; // Lost with the process
    view_destroy (&self->view);
    self->view = view_copy (vote->view);
    self->vote = *vote;
    self->vote.view = self->view;
    self->vote.encoded = bytes_of (NULL, 0);
    self->voted = true;
    if (start_number_is_confirmed (self->starts, self->copied, vote->listed)) {
        self->starts = vote->listed;
        self->copied = false;
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Snapshots

void
disk_cut (actor_t *actor, uint32_t partition)
{
    disk_t *self = actor->process->disk;
    sim_t *sim = actor->process->sim;
    storage_flush (actor->storage, process_local (actor->process));
    disk_take (actor);
    if (!self->full)
        s_write (sim, self); // It belongs in front of the snapshot
    self->cutting = !self->full && self->parts_count < S_PARTS_MAX && storage_cut (actor->storage, partition);
    if (!self->cutting)
        return;
    s_part_t *part = &self->parts[self->parts_count++];
    *part = (s_part_t) { .partition = partition, .number = journal_table_cut (&self->table, partition) };
    actor->cuts = true;
}

bool
disk_cut_on (actor_t *actor)
{
    disk_t *self = actor->process->disk;
    sim_t *sim = actor->process->sim;
    buf_t records = BUF_INIT;
    if (!actor->cuts)
        return false;
    bool more = storage_cut_next (actor->storage, &records, process_local (actor->process));
    s_part_t *part = &self->parts[self->parts_count - 1];
    uint64_t numbers[2] = { s_clock (sim), records.size };
    if (records.size) {
        buf_add (&part->pieces, numbers, sizeof numbers);
        buf_add (&part->pieces, records.data, records.size);
    }
    actor->cuts = self->cutting = more;
    if (!more && records.size && !self->full) {
        disk_take (actor);
        s_write (sim, self);
        buf_reset (&records);
        journal_table_cut_done (&self->table, &records);
        s_write_block (sim, self, buf_bytes (&records));
        s_sync (actor->process);
        sim->totals.snapshots++;
        if (sim->trace > 1)
            sim_say (sim, "n%" PRIu32 " has a snapshot of p%" PRIu32, actor->process->slot, part->partition);
    } else if (!more)
        self->table.cut = UINT32_MAX;
    buf_clear (&records);
    return more;
}

//  ------------------------------------------------------------------------------------------------
//  Reading

typedef struct {
    process_t *process;
    uint64_t clock;
} s_round_t;

typedef struct {
    disk_t *disk;
    uint64_t from; // Of the blocks that are noted
    bool has_table;
} s_noting_t;

static void
s_restore (const s_round_t *self, const journal_record_t *record, uint64_t clock)
{
    const process_t *process = self->process;
    uint64_t now = process_local (process);
    restore_clock_t clocks = { now, now - (self->clock - clock) };
    uint32_t partition = record->partition % process->sim->plan.partitions;
    const actor_t *actor = &process->actors[partition % process->actors_count];
    if (!storage_restore (actor->storage, record, &clocks))
        sim_fail (process->sim, "n%" PRIu32 " p%" PRIu32 ": a record of kind %u cannot be read back",
                  process->slot, record->partition, record->what);
}

static void
s_note (void *arg, const journal_block_t *block, bytes_t records)
{
    s_noting_t *self = arg;
    if (block->position == self->from) {
        self->has_table = true;
        journal_table_stated (&self->disk->table, block->position);
    }
    if (block->position >= self->from)
        journal_table_note (&self->disk->table, block->position, records);
}

//  As journal_load_open does. Cuts off a torn end.
static journal_reader_t
s_read_table (const sim_t *sim, disk_t *self)
{
    for (s_noting_t noting = { self, self->table_at, false };; noting.from = 0) {
        journal_reader_t reader = { .folder = self->id, .each = s_note, .arg = &noting };
        journal_table_end (&self->table);
        bool begun = journal_table_begin (&self->table, JOURNAL_PLACES * sim->plan.partitions);
        assert (begun);
        self->log.size = journal_reader_file (&reader, 0, buf_bytes (&self->log));
        if (noting.has_table || noting.from == 0)
            return reader;
    }
}

static void
s_apply (void *arg, const journal_block_t *block, bytes_t records)
{
    const s_round_t *self = arg;
    journal_record_t record;
    while (journal_record_next (&record, &records))
        if (journal_table_wants (&self->process->disk->table, block->position, &record))
            s_restore (self, &record, block->clock);
}

static void
s_read_part (const s_round_t *self, const s_part_t *part)
{
    journal_record_t record;
    uint64_t numbers[2];
    for (size_t at = 0; at < part->pieces.size; at += sizeof numbers + numbers[1]) {
        memcpy (numbers, part->pieces.data + at, sizeof numbers);
        bytes_t records = bytes_of (part->pieces.data + at + sizeof numbers, numbers[1]);
        while (journal_record_next (&record, &records))
            s_restore (self, &record, numbers[0]);
    }
}

//  As journal_load_begin does: the number of an unfinished snapshot is given again.
static void
s_remove_void (disk_t *self)
{
    uint32_t kept = 0;
    for (uint32_t at = 0; at < self->parts_count; at++) {
        s_part_t *part = &self->parts[at];
        if (self->table.places[part->partition].snapshot == part->number)
            self->parts[kept++] = *part;
        else
            buf_clear (&part->pieces);
    }
    self->parts_count = kept;
}

static void
s_pass (void *arg, const journal_block_t *block, bytes_t records)
{
    (void) arg;
    (void) block;
    (void) records;
}

//  As a new file of the log begins.
static void
s_write_table (sim_t *sim, disk_t *self)
{
    buf_t records = BUF_INIT;
    journal_table_encode (&self->table, &records);
    self->table_at = self->log.size;
    s_write_block (sim, self, buf_bytes (&records));
    self->synced = self->log.size;
    buf_clear (&records);
}

void
disk_read (process_t *process)
{
    disk_t *self = process->disk;
    s_round_t round = { process, s_clock (process->sim) };
    if (!self)
        return;
    journal_reader_t reader = { .folder = self->id, .each = s_pass };
    journal_reader_file (&reader, 0, buf_bytes (&self->log));
    if (reader.damages && !self->harmed_at)
        sim_fail (process->sim, "n%" PRIu32 ": the log has lost what was synced at %" PRIu64, process->slot,
                  reader.damaged);
    uint64_t present = round.clock;
    round.clock = clocks_disk_time (process, present, reader.clock);
    for (uint32_t at = 0; at < process->actors_count; at++) {
        timestamps_t moment = actor_moment (&process->actors[at]);
        //  As in journal_load.c, AP maps get the time that the load assumes, and not the machine's.
        moment.wall += round.clock - present - (uint64_t) clocks_error (process);
        storage_return (process->actors[at].storage, moment, moment.wall - (round.clock - reader.clock));
    }
    for (uint32_t at = 0; at < self->parts_count; at++)
        s_read_part (&round, &self->parts[at]);
    reader = (journal_reader_t) { .folder = self->id, .each = s_apply, .arg = &round };
    journal_reader_file (&reader, 0, buf_bytes (&self->log));
    for (uint32_t at = 0; at < process->actors_count; at++)
        if (!storage_restored (process->actors[at].storage))
            sim_fail (process->sim, "n%" PRIu32 ": a copy cannot be read back", process->slot);
    for (uint32_t at = 0; at < process->sim->plan.partitions && process->actors_count; at++) {
        actor_t *actor = &process->actors[at % process->actors_count];
        actor->stored[at] = storage_partition_state (actor->storage, at).last;
    }
    if (LEFT_OUT (read_synced))
        return;
    self->synced = self->log.size; // Durability 13
    if (process->sim->plan.mishaps)
        s_write_table (process->sim, self);
}

//  ------------------------------------------------------------------------------------------------
//  Life

disk_t *
disk_new (uint64_t id)
{
    static const uint8_t head[JOURNAL_HEAD];
    disk_t *self = calloc (1, sizeof *self);
    assert (self);
    self->id = id;
    buf_add (&self->log, head, sizeof head);
    return self;
}

//  True if that place has a snapshot that is damaged, or missing. From now on it counts as it is.
static bool
s_seal (disk_t *self, uint32_t place)
{
    uint64_t number = self->table.places[place].snapshot;
    for (s_part_t *part = self->parts; part < self->parts + self->parts_count; part++)
        if (part->partition == place) {
            bool damaged = part->damaged;
            part->damaged = false;
            return damaged;
        }
    if (number)
        self->parts[self->parts_count++] = (s_part_t) { .partition = place, .number = number };
    return number != 0;
}

//  As journal_damage.c does.
static void
s_find_damage (const sim_t *sim, disk_t *self, const journal_reader_t *reader)
{
    bool log = reader->damages && reader->damaged_end > self->table.accepted;
    for (uint32_t at = 0; at < sim->plan.partitions; at++) {
        bool hit = s_seal (self, at) || (log && journal_table_needs (&self->table, at, reader->damaged_end));
        if ((hit && !LEFT_OUT (damage_doubt)) || self->sound_to[at] == SOUND_DAMAGED)
            self->sound_to[at] = self->accepts ? SOUND_ACCEPTED : SOUND_DAMAGED;
    }
    if (log)
        self->table.accepted = reader->damaged_end;
    self->harmed = self->accepts = false;
}

const cluster_vote_t *
disk_start (const sim_t *sim, uint32_t slot, uint64_t *id, uint64_t *starts, const uint64_t **sound_to)
{
    disk_t *self = sim->disks[slot];
    bool returns = self->voted && self->vote.committed;
    if (returns)
        *id = self->member;
    self->member = *id;
    self->starts = sim->plan.mishaps || sim->plan.rollbacks || sim->plan.ingredients & WITH (operator)
                       ? start_number_next (self->starts, self->copied, sim->now)
                       : self->starts + 1;
    *starts = self->starts;
    self->vote.adopted = self->copied;
    journal_reader_t reader = s_read_table (sim, self);
    s_remove_void (self);
    s_find_damage (sim, self, &reader);
    *sound_to = NULL;
    for (uint32_t at = 0; at < sim->plan.partitions && returns; at++) {
        if (self->later && self->sound_to[at] == 0)
            self->sound_to[at] = reader.clock ? reader.clock : SOUND_EARLIEST;
        if (self->sound_to[at])
            *sound_to = self->sound_now;
    }
    memcpy (self->sound_now, self->sound_to, sizeof self->sound_now);
    self->later = disk_is_later (sim, slot);
    return returns ? &self->vote : NULL;
}

const uint8_t *
disk_seed (const disk_t *self)
{
    return self->view->seed;
}

//  Stopped in order, it has given everything to its disk, which syncs that.
static bool
s_stops_whole (process_t *process)
{
    const disk_t *self = process->disk;
    if (self->halted || self->waiting.size || !chance_of (&process->sim->chance.disks, 0.2))
        return false;
    for (uint32_t at = 0; at < process->actors_count; at++)
        if (!storage_is_kept (process->actors[at].storage))
            return false;
    return true;
}

static void
s_forget_process (disk_t *self)
{
    buf_reset (&self->waiting);
    self->syncing = self->cutting = self->halted = self->full = false;
    self->sync_at = 0;
    memset (self->settled, 0, sizeof self->settled);
    memset (self->given, 0, sizeof self->given);
    memset (self->written, 0, sizeof self->written);
    memset (self->told, 0, sizeof self->told);
}

//  What was not synced may be lost from any byte on, or garbled.
void
disk_stop (process_t *process)
{
    sim_t *sim = process->sim;
    disk_t *self = process->disk;
    if (self->later && s_stops_whole (process)) {
        self->synced = self->log.size;
        self->later = false;
    }
    uint32_t rest = (uint32_t) (self->log.size - self->synced);
    bool cached = sim->plan.mishaps && chance_of (&sim->chance.disks, 0.4); // Only the process has ended
    if (rest && !cached) {
        uint32_t kept = chance_below (&sim->chance.disks, rest + 1);
        if (kept && chance_of (&sim->chance.disks, 0.3))
            self->log.data[self->synced + chance_below (&sim->chance.disks, kept)] ^= 0x55;
        self->log.size = self->synced + kept;
        sim->totals.torn += kept < rest;
    }
    s_forget_process (self);
}

//  ------------------------------------------------------------------------------------------------
//  Mishaps

static void
s_see_synced (void *arg, const journal_block_t *block, bytes_t records)
{
    (void) records;
    *(uint64_t *) arg = block->synced;
}

//  Damage behind what the last block calls synced cannot be told from a torn end. That block stays, too.
bool
disk_damage (sim_t *sim, disk_t *self)
{
    uint64_t synced = 0;
    journal_reader_t reader = { .folder = self->id, .each = s_see_synced, .arg = &synced };
    self->synced = self->log.size = journal_reader_file (&reader, 0, buf_bytes (&self->log));
    s_part_t *part = self->parts_count && chance_of (&sim->chance.disks, 0.3)
                         ? &self->parts[chance_below (&sim->chance.disks, self->parts_count)]
                         : NULL;
    if (part && part->pieces.size) {
        size_t most = chance_below (&sim->chance.disks, (uint32_t) part->pieces.size), sound = 0;
        for (size_t at = 0; at <= most;
             at += 2 * sizeof (uint64_t) + bytes_load8 (part->pieces.data + at + 8))
            sound = at;
        part->pieces.size = sound;
        part->damaged = true;
        TRACE (sim, "a snapshot of p%" PRIu32 " is damaged", part->partition);
    } else if (synced > JOURNAL_HEAD) {
        uint64_t from = synced > S_LOG_MAX && chance_of (&sim->chance.disks, 0.5)
                            ? synced - S_LOG_MAX + JOURNAL_HEAD
                            : JOURNAL_HEAD;
        self->log.data[chance_between (&sim->chance.disks, from, synced)]++;
    } else
        return false;
    self->harmed = true;
    self->harmed_at = sim->now;
    return true;
}

void
disk_accept_loss (disk_t *self)
{
    self->accepts = true;
}

void
disk_lose (sim_t *sim, disk_t *self)
{
    self->lost = true;
    self->harmed_at = sim->now;
}

static buf_t
s_copy_of (const buf_t *buf)
{
    buf_t copy = BUF_INIT;
    buf_add (&copy, buf->data, buf->size);
    assert (!copy.failed);
    return copy;
}

disk_t *
disk_copy (const disk_t *self)
{
    disk_t *copy = malloc (sizeof *copy);
    assert (copy);
    *copy = *self;
    copy->copied = true;
    copy->snapshot = NULL;
    copy->vote.view = copy->view = self->view ? view_copy (self->view) : NULL;
    copy->log = s_copy_of (&self->log);
    copy->waiting = (buf_t) BUF_INIT;
    copy->table.places = NULL;
    for (uint32_t at = 0; at < self->parts_count; at++)
        copy->parts[at].pieces = s_copy_of (&self->parts[at].pieces);
    return copy;
}

disk_t *
disk_copy_running (const disk_t *self)
{
    disk_t *copy = disk_copy (self);
    if (self->synced > JOURNAL_HEAD)
        copy->log.size = self->synced;
    s_forget_process (copy);
    return copy;
}

void
disk_take_snapshot (disk_t *self)
{
    disk_destroy (&self->snapshot);
    self->snapshot = disk_copy_running (self);
    self->snapshot->copied = self->copied;
}

const disk_t *
disk_snapshot (const disk_t *self)
{
    return self->snapshot;
}

void
disk_roll_back (disk_t *self)
{
    disk_t *snapshot = self->snapshot, present = *self;
    *self = *snapshot;
    *snapshot = present;
    snapshot->snapshot = NULL;
    self->snapshot = snapshot;
}

void
disk_shorten (disk_t *self, uint64_t bytes)
{
    self->log.size = self->log.size > JOURNAL_HEAD + bytes ? self->log.size - bytes : JOURNAL_HEAD;
    self->synced = self->log.size;
}

void
disk_renew (disk_t *self, uint64_t member)
{
    self->member = member;
    self->copied = false;
}

disk_state_t
disk_state (const disk_t *self)
{
    disk_state_t state = { .member = self->member,
                           .starts = self->starts,
                           .view = self->voted && self->vote.committed ? self->view : NULL,
                           .harmed_at = self->harmed_at,
                           .lost = self->lost,
                           .full = self->halted,
                           .copied = self->copied,
                           .is_slow = self->hangs_since || self->sync_time,
                           .harmed = self->harmed,
                           .sound_to = self->sound_now };
    for (uint32_t at = 0; at < SIM_PARTITIONS_MAX; at++)
        state.harmed = state.harmed || self->sound_to[at] == SOUND_DAMAGED
                       || self->sound_to[at] == SOUND_ACCEPTED;
    return state;
}

void
disk_destroy (disk_t **self_p)
{
    disk_t *self = *self_p;
    if (!self)
        return;
    for (uint32_t at = 0; at < self->parts_count; at++)
        buf_clear (&self->parts[at].pieces);
    journal_table_end (&self->table);
    view_destroy (&self->view);
    buf_clear (&self->log);
    buf_clear (&self->waiting);
    disk_destroy (&self->snapshot);
    free (self);
    *self_p = NULL;
}
