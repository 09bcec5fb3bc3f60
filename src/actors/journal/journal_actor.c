//  journal_actor: see journal_actor.h.
//
//  One turn writes everything that has arrived as one block, and syncs it if somebody waits for that.
//  Meanwhile the next entries arrive, so the number of syncs follows from the disk, not from the number of
//  writes.
//  SPDX-License-Identifier: MPL-2.0
#include "journal_actor.h"

#include <errno.h>

#include "base/mem.h"
#include "host/context.h"
#include "data/journal_files/journal_shrink.h"
#include "journal_sound.h"
#include "base/text/text.h"

#define S_ROUTE_MAX 32
#define S_BLOCK_MAX (16u << 20) // Bytes of a block, unless one message has more
#define S_SECOND_MS 1000
#define S_RETRY_MS 1000    // While the disk is full
#define S_TRANSIENT_MS 100 // While descriptors or memory are short
#define S_CUT_RETRY_MS 10000
#define S_AHEAD (1u << 20) // Bytes by which a snapshot may be ahead of the log
#define S_LOOK_MS 1000     // Interval for checking the free space, and that the files exist
#define S_SYNCED_MS 1      // While a snapshot is being synced, it is looked after as often
#define S_MARK_MS 10       // Without new entries, until the log says that all of it is on disk

static constexpr uint64_t S_LAZY_MS = 10; // How long lazy batches wait for one that needs a sync

//  A storage actor.
typedef struct {
    uint8_t route[S_ROUTE_MAX];
    size_t route_size; // 0: not connected yet
    uint64_t batch;    // The last one that it has sent; `done` was reported to it
    uint64_t done, bytes;
} s_client_t;

typedef struct {
    const folder_t *folder;
    journal_writer_t *writer;
    void *socket;
    journal_sync_t sync;
    journal_status_t *status;
    actor_directory_t *directory;
    bool (*confirm) (actor_t *storage, const journal_msg_t *done);
    log_fn_t logger;
    buf_t sound_to; // As in journal_actor_args_t, of copies that are still in doubt
    bool settled;   // That has changed, and the disk does not say so yet
    uint32_t actors;
    s_client_t clients[JOURNAL_ACTORS_MAX];
    halt_t halt;
    bool stuck;        // It is full, and not even the space that was held back takes the next block
    bool retrying;     // It is stuck only for lack of descriptors or memory
    uint64_t retry_at; // Then
    uint64_t room_at;  // While it is full: when to look whether it has room again
    //  Messages for the next block
    zmq_msg_t messages[JOURNAL_PARTS];
    size_t count, bytes;
    uint64_t write_at;  // They wait until then, because all are lazy
    bool dirty, marked; // Something was not synced; the log's end says that all of it was
    uint64_t sync_at;
    bool probing; // The first storage actor waits for JOURNAL_MSG_PROBE
    //  The snapshot being written
    uint32_t partitions, cut_actor;
    bool cutting, begun; // It was requested; the storage actor has begun
    bool complete;       // It is being synced
    bool wants;          // The next piece will be requested, once the log has grown as much
    uint64_t cut_bytes, cut_from;
    uint64_t cut_serial;
    journal_shrink_t shrink;
    uint64_t shrink_at;  // It does not continue before this time: a snapshot has failed
    uint64_t written_at; // When the log last grew
    uint64_t clock_at;   // A step of the wall clock is not recorded before this time: that has failed
    uint64_t cut_at;     // Not before: there was no room for one
    uint64_t look_at;    // For free space and missing files
} s_journal_t;

static void
s_drop_messages (s_journal_t *self)
{
    while (self->count)
        zmq_msg_close (&self->messages[--self->count]);
    self->bytes = 0;
}

//  What is settled is on disk: the next start may know. False: not yet.
static bool
s_write_sound (s_journal_t *self)
{
    if (self->settled)
        self->settled = !journal_sound_write (self->folder, self->sync != JOURNAL_ALWAYS,
                                              buf_bytes (&self->sound_to));
    return !self->settled;
}

static void
s_destroy (void **self_p)
{
    s_journal_t *self = *self_p;
    if (!self)
        return;
    if (self->writer && self->halt == HALT_NONE && self->count == 0)
        self->status->whole = journal_writer_finish (self->writer) == JOURNAL_WRITTEN && s_write_sound (self);
    else if (self->writer && self->halt < HALT_FAILED)
        journal_writer_sync (self->writer);
    s_drop_messages (self);
    journal_writer_destroy (&self->writer);
    sock_close_bound (&self->socket);
    buf_clear (&self->sound_to);
    mem_free (self);
    *self_p = NULL;
}

static void *
s_create (const void *args, buf_t *why)
{
    const journal_actor_args_t *given = args;
    s_journal_t *self = given->actors <= JOURNAL_ACTORS_MAX ? mem_alloc_zero (1, sizeof (s_journal_t)) : NULL;
    if (!self) {
        text_printf (why, "out of memory");
        return NULL;
    }
    self->folder = given->start->folder;
    buf_add (&self->sound_to, given->sound_to.data, given->sound_to.size);
    self->sync = given->sync;
    self->actors = given->actors;
    self->status = given->status;
    self->directory = given->directory;
    self->confirm = given->confirm;
    self->logger = given->status->logger;
    self->partitions = given->start->table.partitions / JOURNAL_PLACES;
    self->socket = sock_new_bound (ZMQ_ROUTER, given->inproc, 0, 0); // Limited by storage.queue_bytes
    if (self->sound_to.failed)
        text_printf (why, "out of memory");
    else if (!self->socket)
        text_printf (why, "cannot bind an inproc socket");
    else
        self->writer = journal_writer_new (given->start, given->log_bytes, given->sync == JOURNAL_ALWAYS,
                                           why);
    if (!self->writer)
        s_destroy ((void **) &self);
    return self;
}

static size_t
s_sockets (void *arg, void **sockets)
{
    s_journal_t *self = arg;
    sockets[0] = self->socket;
    return 1;
}

//  ------------------------------------------------------------------------------------------------
//  Messages to storage actors

static void
s_notify (s_journal_t *self, uint32_t actor, journal_msg_t message)
{
    const s_client_t *client = &self->clients[actor];
    bytes_t route = bytes_of (client->route, client->route_size);
    if (route.size)
        inner_msg_send (self->socket, &route, bytes_of (&message, sizeof message), NULL);
}

static void
s_set_halt (s_journal_t *self, halt_t halt)
{
    if (halt == self->halt || self->halt >= HALT_FAILED)
        return;
    self->status->halts += self->halt == HALT_NONE || halt >= HALT_FAILED;
    self->halt = halt;
    self->status->halt = halt;
    self->status->failed = halt >= HALT_FAILED;
    for (uint32_t actor = 0; actor < self->actors; actor++)
        s_notify (self, actor, (journal_msg_t) { .kind = JOURNAL_MSG_HALT, .number = halt });
}

static void
s_drop_cut (s_journal_t *self)
{
    journal_writer_cut_drop (self->writer);
    self->cutting = self->begun = self->complete = self->wants = false;
}

//  The log has found no room. The first time the reserve is released; later only a snapshot can give way.
static void
s_handle_full (s_journal_t *self, const char *const *pairs, uint64_t now)
{
    bool exhausted = journal_writer_is_short (self->writer) && !self->cutting;
    if (self->halt == HALT_NONE)
        self->logger.line (self->logger.arg, LOG_FN_ERROR,
                           "storage.path is full: writes are rejected, but keys can still be deleted", pairs);
    s_drop_cut (self);
    if (!journal_writer_is_short (self->writer)) {
        journal_writer_release (self->writer);
        self->cut_at = now;
    }
    self->room_at = now + S_RETRY_MS;
    self->retry_at = exhausted ? now + S_RETRY_MS : now;
    s_set_halt (self, exhausted ? HALT_EXHAUSTED : HALT_FULL);
}

//  The disk has not failed, so writes wait. If that lasts, the watch reports it like a hung disk.
static void
s_set_retrying (s_journal_t *self, bool retrying, const char *const *pairs)
{
    if (retrying == self->retrying)
        return;
    self->retrying = retrying;
    self->status->work[DISK_WORK_RETRY]++;
    if (retrying)
        self->logger.line (self->logger.arg, LOG_FN_WARNING,
                           "cannot write to storage.path at the moment: retrying", pairs);
}

//  True if it was written.
static bool
s_check (s_journal_t *self, journal_outcome_t outcome, uint64_t now)
{
    const char *const pairs[] = { "reason", outcome == JOURNAL_WRITTEN ? "" : strerror (errno), NULL };
    self->stuck = outcome == JOURNAL_FULL || outcome == JOURNAL_RETRY;
    s_set_retrying (self, outcome == JOURNAL_RETRY, pairs);
    if (outcome == JOURNAL_WRITTEN && self->halt == HALT_EXHAUSTED)
        s_set_halt (self, HALT_FULL);
    else if (outcome == JOURNAL_RETRY)
        self->retry_at = now + S_TRANSIENT_MS;
    else if (outcome == JOURNAL_FULL)
        s_handle_full (self, pairs, now);
    else if (outcome == JOURNAL_FAILED && self->halt < HALT_FAILED) {
        self->logger.line (self->logger.arg, LOG_FN_ERROR,
                           "cannot write to storage.path: from now on writes are rejected", pairs);
        s_set_halt (self, HALT_FAILED);
    }
    return outcome == JOURNAL_WRITTEN;
}

//  Durability 25: writes are refused as long as no space is held back.
static void
s_look_for_room (s_journal_t *self, uint64_t now)
{
    if (self->halt >= HALT_FAILED || self->stuck || now < self->room_at
        || !journal_writer_is_short (self->writer))
        return;
    self->room_at = now + S_RETRY_MS;
    if (self->halt == HALT_NONE) { // Since the start
        s_handle_full (self, (const char *const[]) { "reason", strerror (ENOSPC), NULL }, now);
        s_set_halt (self, HALT_FULL); // The log file has room for some removals
    } else if (journal_writer_reserve (self->writer)) {
        self->logger.line (self->logger.arg, LOG_FN_INFO, "storage.path has room again: writes are accepted",
                           (const char *const[]) { NULL });
        s_set_halt (self, HALT_NONE);
    }
}

//  What the actors have sent so far is done.
static void
s_notify_done (s_journal_t *self)
{
    for (uint32_t actor = 0; actor < self->actors; actor++) {
        s_client_t *client = &self->clients[actor];
        if (client->batch == client->done || !client->route_size) // A shared queue can overtake its HERE
            continue;
        journal_msg_t done = { .kind = JOURNAL_MSG_DONE, .number = client->batch, .bytes = client->bytes };
        if (!self->confirm (self->directory->storages[actor], &done))
            s_notify (self, actor, done);
        client->done = client->batch;
        client->bytes = 0;
    }
}

//  ------------------------------------------------------------------------------------------------
//  Writing

//  Writes the messages as one block. False: they stay, or the disk has failed.
static bool
s_write (s_journal_t *self, uint64_t now)
{
    bytes_t parts[JOURNAL_PARTS];
    if (self->count == 0)
        return true;
    for (size_t at = 0; at < self->count; at++)
        parts[at] = bytes_of (zmq_msg_data (&self->messages[at]), zmq_msg_size (&self->messages[at]));
    if (!s_check (self, journal_writer_write (self->writer, parts, self->count), now)) {
        if (self->halt >= HALT_FAILED)
            s_drop_messages (self);
        return false;
    }
    self->status->bytes += self->bytes;
    self->written_at = now;
    s_drop_messages (self);
    self->dirty = true;
    self->marked = false;
    return true;
}

static bool
s_sync (s_journal_t *self, uint64_t now)
{
    if (!self->dirty)
        return true;
    if (!s_check (self, journal_writer_sync (self->writer), now))
        return false;
    self->dirty = false;
    self->status->syncs++;
    return true;
}

//  If a new file cannot be begun now, the log continues in the current one.
static void
s_follow_clock (s_journal_t *self, const timestamps_t *moment)
{
    if (self->halt >= HALT_FAILED || moment->now < self->clock_at)
        return;
    journal_outcome_t outcome = journal_writer_follow_clock (self->writer, *moment);
    if (outcome == JOURNAL_FAILED)
        s_check (self, outcome, moment->now);
    else if (outcome != JOURNAL_WRITTEN)
        self->clock_at = moment->now + S_RETRY_MS;
}

static bool
s_has_room (const s_journal_t *self)
{
    return self->count < JOURNAL_PARTS && (self->count == 0 || self->bytes < S_BLOCK_MAX) && !self->stuck;
}

//  Returns the milliseconds until the next sync is due.
static uint64_t
s_commit (s_journal_t *self, uint64_t now)
{
    bool idle = self->count == 0;
    if (!idle && now < self->write_at && !self->dirty && s_has_room (self))
        return self->write_at - now;
    if (self->halt >= HALT_FAILED || !s_write (self, now))
        return UINT64_MAX;
    bool due = self->settled || self->sync == JOURNAL_ALWAYS
               || (self->sync == JOURNAL_SECOND && now >= self->sync_at)
               || journal_writer_joins (self->writer);
    if (due && !s_sync (self, now))
        return UINT64_MAX;
    if (due)
        self->sync_at = now + S_SECOND_MS;
    //  Before anything else is acknowledged
    if (self->settled
        && !s_check (self, s_write_sound (self) ? JOURNAL_WRITTEN : journal_outcome_of_errno (), now))
        return UINT64_MAX;
    s_notify_done (self);
    if (!self->dirty && !self->marked && !idle)
        return S_MARK_MS;
    if (!self->dirty && !self->marked)
        self->marked = s_check (self, journal_writer_mark (self->writer), now);
    return self->dirty && self->sync == JOURNAL_SECOND ? self->sync_at - now : UINT64_MAX;
}

static void
s_probe (s_journal_t *self, uint64_t now)
{
    if (!self->probing || self->halt != HALT_NONE || self->stuck
        || !s_check (self, journal_writer_write (self->writer, NULL, 0), now))
        return;
    self->dirty = true;
    self->probing = !s_sync (self, now);
    if (!self->probing)
        s_notify (self, 0, (journal_msg_t) { .kind = JOURNAL_MSG_PROBE });
}

//  ------------------------------------------------------------------------------------------------
//  Snapshots

//  Samples the disk's use, once all storage actors report their live bytes.
static void
s_sample_usage (s_journal_t *self, uint64_t now)
{
    journal_usage_t usage = journal_writer_usage (self->writer);
    for (uint32_t actor = 0; actor < self->actors; actor++) {
        if (self->clients[actor].route_size == 0)
            return;
        usage.live += self->status->live_bytes[actor];
        usage.expanded += self->status->expanded_bytes[actor];
    }
    journal_shrink_sample (&self->shrink, journal_writer_table (self->writer), &usage, now);
}

//  The place that gets the next snapshot; UINT32_MAX: none.
static uint32_t
s_choose_place (s_journal_t *self, uint64_t now)
{
    if (self->shrink.running && now >= self->shrink_at) {
        uint32_t place = journal_shrink_next (&self->shrink, journal_writer_table (self->writer), now);
        if (place != UINT32_MAX)
            return place;
        if (!s_check (self, journal_writer_trim (self->writer), now))
            return UINT32_MAX;
    }
    return now < self->cut_at ? UINT32_MAX : journal_writer_due (self->writer);
}

//  Snapshots get one byte for each byte of the log, so that they never take more of the disk's time than
//  writes do. They do not wait for the log if it is idle, or if they are needed to free space.
static void
s_go_on (s_journal_t *self, uint64_t now)
{
    if (self->halt >= HALT_FAILED || self->stuck || !journal_writer_knows_time (self->writer))
        return;
    uint32_t partition = self->cutting ? UINT32_MAX : s_choose_place (self, now);
    uint32_t actor = partition % self->partitions % self->actors;
    if (partition != UINT32_MAX && self->clients[actor].route_size) {
        self->cutting = true;
        self->cut_actor = actor;
        self->cut_bytes = 0;
        self->cut_from = journal_writer_bytes (self->writer);
        s_notify (
            self, self->cut_actor,
            (journal_msg_t) { .kind = JOURNAL_MSG_CUT, .number = partition, .cut = ++self->cut_serial });
    }
    bool behind = self->cut_bytes <= journal_writer_bytes (self->writer) - self->cut_from + S_AHEAD;
    bool unpaced = self->halt == HALT_FULL || self->shrink.running || now >= self->written_at + S_SECOND_MS;
    if (self->wants && (behind || unpaced)) {
        self->wants = false;
        s_notify (self, self->cut_actor, (journal_msg_t) { .kind = JOURNAL_MSG_MORE });
    }
}

static void
s_fail_cut (s_journal_t *self, journal_outcome_t outcome, uint64_t now)
{
    int error = errno;
    s_drop_cut (self);
    self->cut_at = now + S_CUT_RETRY_MS;
    if (outcome != JOURNAL_FULL) // Otherwise the next snapshot may be smaller
        self->shrink_at = now + S_RETRY_MS;
    errno = error;
    if (outcome == JOURNAL_FAILED)
        s_check (self, outcome, now);
}

//  place: UINT64_MAX if the storage actor cannot take that snapshot now.
static void
s_receive_begun (s_journal_t *self, uint64_t place, uint64_t now)
{
    //  What came before it belongs to the log in front of the snapshot
    if (place == UINT64_MAX || self->halt >= HALT_FAILED || !s_write (self, now)) {
        s_drop_cut (self);
        self->cut_at = now + S_CUT_RETRY_MS;
        return;
    }
    journal_outcome_t outcome = journal_writer_cut (self->writer, (uint32_t) place);
    self->begun = self->wants = outcome == JOURNAL_WRITTEN;
    if (!self->begun)
        s_fail_cut (self, outcome, now);
}

static void
s_receive_piece (s_journal_t *self, bool last, bytes_t records, uint64_t now)
{
    if (!self->begun || self->halt >= HALT_FAILED)
        return;
    self->cut_bytes += records.size;
    journal_outcome_t outcome = records.size ? journal_writer_piece (self->writer, records) : JOURNAL_WRITTEN;
    if (outcome != JOURNAL_WRITTEN) {
        s_fail_cut (self, outcome, now);
        return;
    }
    self->wants = !last;
    self->complete = last;
    if (last)
        journal_writer_cut_sync (self->writer);
}

//  Lets a complete snapshot count, once it is on disk.
static void
s_finish_cut (s_journal_t *self, uint64_t now)
{
    if (!self->complete || !journal_writer_cut_is_due (self->writer))
        return;
    if (self->halt >= HALT_FAILED || !s_write (self, now)) { // The log behind the snapshot comes first
        s_drop_cut (self);
        return;
    }
    journal_outcome_t outcome = journal_writer_cut_done (self->writer);
    if (outcome != JOURNAL_WRITTEN) {
        s_fail_cut (self, outcome, now);
        return;
    }
    self->cutting = self->begun = self->complete = self->marked = false;
    self->dirty = true;
    self->status->snapshots++;
}

//  ------------------------------------------------------------------------------------------------
//  The actor

static void
s_receive_here (s_journal_t *self, uint32_t actor, zmq_msg_t *route)
{
    s_client_t *client = &self->clients[actor];
    client->route_size = zmq_msg_size (route) <= S_ROUTE_MAX ? zmq_msg_size (route) : 0;
    memcpy (client->route, zmq_msg_data (route), client->route_size);
    if (self->halt)
        s_notify (self, actor, (journal_msg_t) { .kind = JOURNAL_MSG_HALT, .number = self->halt });
}

//  Takes the message's content.
static void
s_accept_batch (s_journal_t *self, const journal_msg_t *head, zmq_msg_t *body, uint64_t now)
{
    s_client_t *client = &self->clients[head->actor];
    size_t size = zmq_msg_size (body);
    client->batch = head->number;
    client->bytes += size;
    if (self->halt >= HALT_FAILED)
        return;
    if (head->kind == JOURNAL_MSG_BATCH)
        self->write_at = 0;
    else if (self->count == 0)
        self->write_at = now + S_LAZY_MS;
    zmq_msg_init (&self->messages[self->count]);
    zmq_msg_move (&self->messages[self->count++], body);
    self->bytes += size;
}

static void
s_receive_settled (s_journal_t *self, bytes_t partitions)
{
    uint32_t partition;
    for (size_t at = 0; at + sizeof partition <= partitions.size; at += sizeof partition) {
        memcpy (&partition, partitions.data + at, sizeof partition);
        if (partition < self->sound_to.size / sizeof (uint64_t))
            memset (self->sound_to.data + partition * sizeof (uint64_t), 0, sizeof (uint64_t));
    }
    self->settled = true;
}

static bool
s_wants (void *arg, size_t which)
{
    (void) which;
    return s_has_room (arg);
}

static bool
s_receive (void *arg, size_t which, const timestamps_t *moment)
{
    s_journal_t *self = arg;
    journal_msg_t head;
    zmq_msg_t route, body;
    (void) which;
    if (!inner_msg_receive (self->socket, &route, &head, sizeof head, &body)) {
        zmq_msg_close (&route);
        return false;
    }
    bytes_t bytes = bytes_of (zmq_msg_data (&body), zmq_msg_size (&body));
    folder_work_begin (self->folder, DISK_WORK_LOG);
    bool late = head.cut != self->cut_serial || !self->cutting;
    if (head.actor >= self->actors
        || (late && (head.kind == JOURNAL_MSG_PIECE || head.kind == JOURNAL_MSG_BEGUN)))
        head.kind = 0;
    if (head.kind == JOURNAL_MSG_BATCH || head.kind == JOURNAL_MSG_LAZY)
        s_accept_batch (self, &head, &body, moment->now);
    else if (head.kind == JOURNAL_MSG_HURRY)
        self->write_at = 0;
    else if (head.kind == JOURNAL_MSG_HERE)
        s_receive_here (self, head.actor, &route);
    else if (head.kind == JOURNAL_MSG_PROBE)
        self->probing = true;
    else if (head.kind == JOURNAL_MSG_SETTLED)
        s_receive_settled (self, bytes);
    else if (head.kind == JOURNAL_MSG_PIECE && head.number == JOURNAL_PIECE_VOID)
        s_drop_cut (self);
    else if (head.kind == JOURNAL_MSG_PIECE)
        s_receive_piece (self, head.number == JOURNAL_PIECE_LAST, bytes, moment->now);
    else if (head.kind == JOURNAL_MSG_BEGUN)
        s_receive_begun (self, head.number, moment->now);
    folder_work_end ();
    zmq_msg_close (&route);
    zmq_msg_close (&body);
    return true;
}

//  Writes to a deleted file succeed, and would be lost at the next start.
static void
s_check_files (s_journal_t *self)
{
    char name[JOURNAL_NAME];
    if (self->halt >= HALT_FAILED || journal_writer_check (self->writer, name))
        return;
    const char *const pairs[] = { "path", self->folder->path, name[0] ? "file" : NULL, name, NULL };
    self->logger.line (self->logger.arg, LOG_FN_ERROR,
                       "storage.path or one of its files was deleted or moved: writes are rejected; "
                       "if no other member has the data, run `zgrid backup` before stopping this node",
                       pairs);
    self->stuck = false;
    s_set_retrying (self, false, pairs);
    s_drop_messages (self);
    s_set_halt (self, HALT_MISSING);
}

//  For `zgrid storage`.
static void
s_report (s_journal_t *self)
{
    journal_report_t report = journal_writer_report (self->writer);
#define FIELD(name) self->status->name = report.name;
    JOURNAL_REPORT (FIELD)
#undef FIELD
}

static uint64_t
s_turn (void *arg, const timestamps_t *moment)
{
    s_journal_t *self = arg;
    uint64_t next = UINT64_MAX;
    folder_work_begin (self->folder, DISK_WORK_LOG);
    if (moment->now >= self->look_at) {
        s_check_files (self);
        self->status->free_bytes = journal_writer_free (self->writer);
        self->status->disk_bytes = journal_writer_capacity (self->writer);
        s_sample_usage (self, moment->now);
        self->look_at = moment->now + S_LOOK_MS;
    }
    if (!self->stuck || moment->now >= self->retry_at) {
        s_follow_clock (self, moment);
        s_finish_cut (self, moment->now);
        next = s_commit (self, moment->now);
        s_probe (self, moment->now);
        s_look_for_room (self, moment->now);
        s_go_on (self, moment->now);
    }
    if (self->complete)
        next = next < S_SYNCED_MS ? next : S_SYNCED_MS;
    if (self->stuck)
        next = self->retry_at > moment->now ? self->retry_at - moment->now : 1;
    folder_work_end ();
    s_report (self);
    return sooner (next, self->look_at - moment->now);
}

static bool
s_drained (void *arg, const timestamps_t *moment)
{
    const s_journal_t *self = arg;
    (void) moment;
    return self->count == 0 || self->halt >= HALT_FAILED || self->stuck;
}

const actor_spec_t journal_actor_spec = {
    .name = "journal",
    .create = s_create,
    .destroy = s_destroy,
    .sockets = s_sockets,
    .wants = s_wants,
    .receive = s_receive,
    .turn = s_turn,
    .drained = s_drained,
};
