//  journal_link: see journal_link.h.
//  SPDX-License-Identifier: MPL-2.0
#include "journal_link.h"

#include "actors/base/inflight_bytes.h"
#include "base/mem.h"
#include "host/context.h"

#include <czmq.h>
#include "storage/feeds/replica_history.h"
#include "storage/commit/log_journal.h"

#define S_GATHER_MS 2             // How long entries wait for others, if no reply waits for them
#define S_GATHER_MAX (256u << 10) // Bytes that do not wait

struct journal_link {
    uint32_t index;
    void *socket;
    uint64_t most;
    bool waits;
    buf_t records; // Gathered
    size_t usual;  // Bytes that were sent at once lately: room for them is reserved at once
    uint64_t batch, since;
    uint64_t done;   // The newest batch that the journal has confirmed
    uint64_t lazy;   // The newest batch that was sent, if the journal may let it wait; otherwise 0
    uint64_t on_way; // Bytes sent that are not written yet
    halt_t halt;     // As the journal says
    uint64_t cut;    // The journal's serial number of the snapshot being written
    bool piece;      // It wants the next piece of a snapshot
    journal_status_t *status;
    disk_watch_t watch;
    uint64_t watch_at; // Time of the next sample
    bool hung, stuck;
};

journal_link_t *
journal_link_new (uint32_t index, const char *inproc, uint64_t most, bool waits, journal_status_t *status)
{
    journal_link_t *self = mem_alloc_zero (1, sizeof (journal_link_t));
    if (!self)
        return NULL;
    self->index = index;
    self->most = most;
    self->waits = waits;
    self->status = status;
    self->watch_at = status ? 0 : UINT64_MAX;
    self->socket = sock_new_connected (ZMQ_DEALER, inproc, 0, 0);
    journal_msg_t here = { .kind = JOURNAL_MSG_HERE, .actor = index };
    if (!self->socket || !inner_msg_send (self->socket, NULL, bytes_of (&here, sizeof here), NULL))
        journal_link_destroy (&self);
    return self;
}

static bool
s_send_message (journal_link_t *self, const journal_msg_t *head, zmq_msg_t *body)
{
    if (self->status && self->status->queue)
        return journal_queue_send (self->status->queue, head, body);
    return inner_msg_send (self->socket, NULL, bytes_of (head, sizeof *head), body);
}

//  False without memory: the records stay.
static bool
s_send (journal_link_t *self, journal_msg_kind_t kind, uint64_t number, buf_t *records)
{
    journal_msg_t head = { .kind = kind, .actor = self->index, .number = number, .cut = self->cut };
    zmq_msg_t body;
    return inflight_bytes_message (records, &body) && s_send_message (self, &head, &body);
}

//  Returns true if nothing is left to send.
static bool
s_send_batch (journal_link_t *self, journal_msg_kind_t kind)
{
    size_t size = self->records.size;
    self->usual = size > self->usual ? size : self->usual - (self->usual - size) / 8;
    if (!size || !s_send (self, kind, self->batch, &self->records))
        return size == 0;
    self->on_way += size;
    self->lazy = kind == JOURNAL_MSG_LAZY ? self->batch : 0;
    return true;
}

static void
s_send_records (journal_link_t *self)
{
    (void) s_send_batch (self, JOURNAL_MSG_BATCH);
}

bool
journal_link_send_lazily (journal_link_t *self)
{
    return s_send_batch (self, JOURNAL_MSG_LAZY);
}

void
journal_link_destroy (journal_link_t **self_p)
{
    journal_link_t *self = *self_p;
    if (!self)
        return;
    if (self->socket)
        s_send_records (self);
    sock_close (&self->socket);
    buf_clear (&self->records);
    mem_free (self);
    *self_p = NULL;
}

void *
journal_link_socket (journal_link_t *self)
{
    return self->socket;
}

buf_t *
journal_link_buffer (journal_link_t *self, uint64_t batch, uint64_t now)
{
    if (self->records.size == 0)
        self->since = now;
    if (!self->records.data && !buf_reserve (&self->records, self->usual + self->usual / 8))
        self->records.failed = false; // Perhaps there is memory for less
    self->batch = batch;
    return &self->records;
}

uint64_t
journal_link_due (const journal_link_t *self)
{
    return self->records.size == 0                             ? UINT64_MAX
           : self->waits || self->records.size >= S_GATHER_MAX ? 0
                                                               : self->since + S_GATHER_MS;
}

bool
journal_link_is_idle (const journal_link_t *self)
{
    return (self->on_way == 0 && self->records.size == 0) || self->halt > HALT_FULL || self->hung
           || self->stuck;
}

//  The worst of what the journal has reported and what this link sees.
static halt_t
s_halt (const journal_link_t *self)
{
    if (self->hung && self->halt < HALT_FAILED)
        return HALT_HUNG;
    if (self->stuck && self->halt < HALT_FAILED)
        return HALT_STUCK;
    bool behind = self->on_way + self->records.size > self->most;
    if (behind && self->halt == HALT_FULL) // Removals must not fill the queue either
        return HALT_EXHAUSTED;
    return self->halt == HALT_NONE && behind ? HALT_BEHIND : self->halt;
}

//  Each storage actor decides for itself. The first one also reports the result for the node.
static void
s_watch_disk (journal_link_t *self, uint64_t now)
{
    journal_status_t *status = self->status;
    uint64_t counters[DISK_WORK_KINDS];
    for (unsigned kind = 0; kind < DISK_WORK_KINDS; kind++)
        counters[kind] = status->work[kind];
    uint64_t pending = disk_watch_sample (&self->watch, counters, now);
    self->watch_at = now + DISK_WATCH_MS;
    self->hung = pending >= DISK_HUNG_MS;
    self->stuck = status->stuck != 0;
    if (self->index != 0)
        return;
    status->pending_ms = pending;
    if (self->hung == status->hung)
        return;
    status->hung = self->hung;
    status->halts += self->hung;
    status->logger.line (status->logger.arg, self->hung ? LOG_FN_ERROR : LOG_FN_INFO,
                         self->hung
                             ? "the disk of storage.path has not responded for 5 s: writes are rejected "
                               "until it does"
                             : "the disk of storage.path responds again",
                         (const char *const[]) { "path", status->path, NULL });
}

static void
s_probe_disk (journal_link_t *self, storage_t *storage, uint64_t now)
{
    journal_msg_t head = { .kind = JOURNAL_MSG_PROBE, .actor = self->index };
    if (storage_begin_disk_probe (storage, now)
        && !inner_msg_send (self->socket, NULL, bytes_of (&head, sizeof head), NULL))
        storage_end_disk_probe (storage, now);
}

static void
s_begin_cut (journal_link_t *self, storage_t *storage, uint64_t partition, uint64_t now)
{
    storage_flush (storage, now);
    bool begun = storage_cut (storage, (uint32_t) partition);
    journal_msg_t head = { .kind = JOURNAL_MSG_BEGUN,
                           .actor = self->index,
                           .number = begun ? partition : UINT64_MAX,
                           .cut = self->cut };
    self->piece = false;
    s_send_records (self); // They belong in front of it
    s_send_message (self, &head, NULL);
}

void
journal_link_confirm (journal_link_t *self, storage_t *storage, const journal_msg_t *done, uint64_t now)
{
    self->on_way -= done->bytes;
    if (done->number <= self->done)
        return;
    self->done = done->number;
    storage_synced (storage, done->number, now);
}

bool
journal_link_receive (journal_link_t *self, storage_t *storage, uint64_t now)
{
    journal_msg_t head;
    zmq_msg_t body;
    if (!inner_msg_receive (self->socket, NULL, &head, sizeof head, &body))
        return false;
    zmq_msg_close (&body);
    switch (head.kind) {
        case JOURNAL_MSG_DONE:
            journal_link_confirm (self, storage, &head, now);
            break;
        case JOURNAL_MSG_HALT:
            self->halt = (halt_t) head.number;
            storage_halt (storage, s_halt (self), now);
            break;
        case JOURNAL_MSG_CUT:
            self->cut = head.cut;
            s_begin_cut (self, storage, head.number, now);
            break;
        case JOURNAL_MSG_PROBE:
            storage_end_disk_probe (storage, now);
            break;
        case JOURNAL_MSG_MORE:
            self->piece = true;
            break;
        default:
            break;
    }
    return true;
}

//  Some calls find nothing to send.
static void
s_send_piece (journal_link_t *self, storage_t *storage, uint64_t now)
{
    buf_t records = BUF_INIT;
    bool more = storage_cut_next (storage, &records, now);
    if (!more) // The snapshot omits what has changed since it began: the log has that first (durability 10)
        s_send_records (self);
    bool last = records.size && self->records.size == 0;
    uint64_t what = more ? JOURNAL_PIECE_MORE : last ? JOURNAL_PIECE_LAST : JOURNAL_PIECE_VOID;
    if (!more || records.size)
        self->piece = !s_send (self, JOURNAL_MSG_PIECE, what, &records);
    buf_clear (&records);
}

static void
s_settle (journal_link_t *self, storage_t *storage)
{
    buf_t *settled = storage_settled (storage);
    if (settled->size == 0)
        return;
    s_send_records (self);
    if (self->records.size == 0)
        s_send (self, JOURNAL_MSG_SETTLED, 0, settled);
}

//  A read may have seen what a lazy batch has changed, and then waits for its sync.
static void
s_hurry (journal_link_t *self, const storage_t *storage)
{
    const journal_msg_t head = { .kind = JOURNAL_MSG_HURRY, .actor = self->index };
    if (self->lazy > self->done && storage_held_bytes (storage) && s_send_message (self, &head, NULL))
        self->lazy = 0;
}

uint64_t
journal_link_flush (journal_link_t *self, storage_t *storage, uint64_t now)
{
    s_settle (self, storage);
    uint64_t due = journal_link_due (self);
    if (due <= now || storage_awaits_journal (storage)) {
        s_send_records (self);
        due = UINT64_MAX;
    }
    s_hurry (self, storage);
    storage_halt (storage, s_halt (self), now);
    return due == UINT64_MAX ? due : due - now;
}

uint64_t
journal_link_turn (journal_link_t *self, storage_t *storage, uint64_t now)
{
    if (self->piece)
        s_send_piece (self, storage, now);
    bool hung = self->hung;
    if (now >= self->watch_at) {
        s_watch_disk (self, now);
        s_probe_disk (self, storage, now);
        self->status->live_bytes[self->index] = storage_live_bytes (storage);
        self->status->expanded_bytes[self->index] = storage_expanded_bytes (storage);
    }
    storage_halt (storage, s_halt (self), now);
    if (hung != self->hung) // The next turn reports the alarm
        return 0;
    return self->piece ? 1 : self->watch_at == UINT64_MAX ? UINT64_MAX : self->watch_at - now;
}

static const char *
s_state (const journal_status_t *status)
{
    int halt = status->halt;
    if (halt >= HALT_FAILED)
        return halt == HALT_MISSING ? "missing" : "failed";
    return status->hung || status->stuck ? "hung" : halt == HALT_NONE ? "ok" : "full";
}

//  Where replies do not wait, the journal tells of changes before they are on disk, and counts these itself.
bool
journal_link_report (const journal_link_t *self, const journal_status_t *status, const storage_t *storage,
                     uint64_t now, stats_table_t *table)
{
    cell_t cells[STATS_TABLE_COLUMNS_MAX] = { [CELL_storage_state] = { .bytes = bytes_str ("memory") } };
    uint32_t returning;
    if (!self)
        return stats_table_add (table, cells);
    bool first = self->index == 0;
    uint64_t synced = status->synced_at;
    cells[CELL_storage_path].bytes = bytes_str (status->path);
    cells[CELL_storage_state].bytes = bytes_str (s_state (status));
    cells[CELL_storage_sync].bytes = bytes_str (status->sync);
    cells[CELL_storage_format].number = status->format;
    cells[CELL_storage_log_bytes].number = status->log_bytes;
    cells[CELL_storage_snapshot_bytes].number = status->snapshot_bytes;
    cells[CELL_storage_unsynced_bytes].number = self->on_way + self->records.size
                                                + (first && !self->waits ? status->unsynced_bytes : 0);
    cells[CELL_storage_free_bytes].number = status->free_bytes;
    cells[CELL_storage_synced_ms].number = synced && now > synced ? now - synced : 0;
    cells[CELL_storage_sync_ns].number = status->sync_ns;
    cells[CELL_storage_slowest_ns].number = status->slowest_ns;
    cells[CELL_storage_pending_ns].number = status->pending_ms * 1000000;
    cells[CELL_storage_missing].number = status->halt == HALT_MISSING;
    cells[CELL_storage_halts].number = status->halts;
    cells[CELL_storage_copies].number = storage_stored (storage, &returning);
    cells[CELL_storage_returning].number = returning;
    return stats_table_add (table, cells);
}
