//  snapshots: see snapshots.h.
//  SPDX-License-Identifier: MPL-2.0
#include "snapshots.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cmd/zgrid/terminal/progress.h"

#define ROUNDS 2  // Of probes. The faster one counts
#define PROBES 16 // Enough partitions to reach most members

//  The requests for one partition. Piece n is in futures[n % window.pieces].
typedef struct {
    uint32_t partition;
    zgrid_future_t **futures;
    uint64_t pieces, bytes; // Taken so far
} s_transfer_t;

//  Makes one round trip to several primaries at once, because they may be much farther away than the member
//  that the client has connected to. Returns false if one of them did not answer.
static bool
s_probe (const snapshots_t *self, uint32_t partitions)
{
    zgrid_future_t *futures[PROBES];
    const uint32_t count = MIN (partitions, PROBES);
    zgrid_bytes_t value = zgrid_str ("probe");
    bool is_answered = true;
    for (uint32_t at = 0; at < count; at++) {
        zgrid_bytes_t key = zgrid_str (self->keys[at * partitions / count]);
        futures[at] = zgrid_client_call_future (self->client, "BARRIER", "backup", &key, &value, NULL);
    }
    for (uint32_t at = 0; at < count; at++) {
        int status = futures[at] && zgrid_future_wait (futures[at], 0)
                         ? zgrid_future_entry (futures[at])->status
                         : ZGRID_NOMEM;
        is_answered = is_answered && status == ZGRID_OK;
        zgrid_future_destroy (&futures[at]);
    }
    return is_answered;
}

bool
snapshots_open (snapshots_t *self, uint32_t partitions)
{
    for (unsigned round = 0; round < ROUNDS; round++) {
        double start = progress_now ();
        if (!s_probe (self, partitions))
            break;
        double took = progress_now () - start;
        self->round_trip = round ? MIN (took, self->round_trip) : took;
    }
    self->window = archive_window_make ((uint64_t) (self->round_trip * 1e6));
    self->queue = calloc (partitions, sizeof *self->queue);
    self->is_large = calloc (partitions, sizeof *self->is_large);
    return self->queue && self->is_large;
}

void
snapshots_close (snapshots_t *self)
{
    free (self->queue);
    free (self->is_large);
}

void
snapshots_enqueue (snapshots_t *self, uint32_t partition)
{
    self->queue[self->queued++] = partition;
}

//  Only the last partition of a group can be read to any length, so a large one ends the group.
uint32_t
snapshots_group_size (const snapshots_t *self)
{
    uint32_t most = MIN (self->queued, self->window.partitions);
    for (uint32_t at = 0; at < most; at++)
        if (self->is_large[self->queue[at]])
            return at + 1;
    return most;
}

//  ------------------------------------------------------------------------------------------------
//  Pieces

static zgrid_future_t *
s_request (const snapshots_t *self, uint32_t partition, uint64_t number)
{
    char text[24];
    snprintf (text, sizeof text, "%" PRIu64, number);
    zgrid_bytes_t key = zgrid_str (self->keys[partition]), value = zgrid_str (text);
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.if_version = &self->id;
    return zgrid_client_call_future (self->client, "BACKUP", "backup", &key, &value, &options);
}

static int
s_fail (snapshots_t *self, int status, const char *why)
{
    if (!*self->error)
        snprintf (self->error, sizeof self->error, "%s", why ? why : "");
    return status;
}

//  Waits for the piece that continues `part`. Returns a status.
static int
s_receive (snapshots_t *self, zgrid_future_t *future, const archive_part_t *part, bytes_t *records)
{
    if (!future)
        return ZGRID_NOMEM;
    while (!zgrid_future_wait (future, SNAPSHOTS_WAKE_MS))
        if (!self->wait (self->arg))
            return SNAPSHOTS_STOPPED;
    const zgrid_entry_t *entry = zgrid_future_entry (future);
    *records = bytes_of (entry->value.data, entry->value.size);
    if (entry->status != ZGRID_OK)
        return s_fail (self, entry->status, entry->error);
    return archive_part_continues (part, entry->version)
               ? ZGRID_OK
               : s_fail (self, ZGRID_MISMATCH, "the member restarted the partition's transfer");
}

//  Finds out whether the requested pieces hold the whole snapshot, without passing them on. Corrupt ones do
//  not, so the caller gets to report them when the partition is read again.
static int
s_check_complete (snapshots_t *self, const s_transfer_t *transfer, bool *is_complete)
{
    archive_part_t part;
    archive_what_t found = ARCHIVE_END;
    int status = ZGRID_OK;
    archive_part_begin (&part, self->id, transfer->partition);
    for (uint32_t at = 0; at < self->window.pieces && !part.whole && found == ARCHIVE_END; at++) {
        bytes_t records, chunk;
        status = s_receive (self, transfer->futures[at], &part, &records);
        if (status != ZGRID_OK)
            break;
        do
            found = archive_part_read (&part, &records, &chunk);
        while (found != ARCHIVE_END && found != ARCHIVE_DAMAGED);
    }
    *is_complete = part.whole && found == ARCHIVE_END;
    archive_part_end (&part);
    return status;
}

//  Passes a snapshot on. If `continues`, each piece that arrives is replaced by a request for another one.
static int
s_deliver (snapshots_t *self, s_transfer_t *transfer, bool continues)
{
    const uint32_t depth = self->window.pieces;
    assert (depth > 0);
    archive_part_end (self->part);
    archive_part_begin (self->part, self->id, transfer->partition);
    for (; !self->part->whole; transfer->pieces++) {
        zgrid_future_t **future = &transfer->futures[transfer->pieces % depth];
        bytes_t records;
        int status = s_receive (self, *future, self->part, &records);
        if (status != ZGRID_OK)
            return status;
        if (!self->take (self->arg, records))
            return SNAPSHOTS_STOPPED;
        transfer->bytes += records.size;
        self->received += records.size;
        zgrid_future_destroy (future);
        if (continues && !self->part->whole) {
            *future = s_request (self, transfer->partition, transfer->pieces + depth);
            zgrid_client_flush (self->client);
        }
    }
    return ZGRID_OK;
}

//  ------------------------------------------------------------------------------------------------
//  Groups

//  Returns ZGRID_OVERFLOW if the partition has more pieces than were requested.
static int
s_read_partition (snapshots_t *self, s_transfer_t *transfer, bool is_last)
{
    bool is_complete = true;
    int status = is_last ? ZGRID_OK : s_check_complete (self, transfer, &is_complete);
    return status != ZGRID_OK ? status : is_complete ? s_deliver (self, transfer, is_last) : ZGRID_OVERFLOW;
}

int
snapshots_read_group (snapshots_t *self)
{
    zgrid_future_t *futures[ARCHIVE_WINDOW_REQUESTS];
    const uint32_t count = snapshots_group_size (self), depth = self->window.pieces;
    uint32_t kept = 0;
    uint64_t most_pieces = 0, most_bytes = 0;
    bool overflowed = false;
    int result = ZGRID_OK;
    assert (depth > 0);
    self->error[0] = 0;
    self->received = 0;
    for (uint32_t at = 0; at < count * depth; at++)
        futures[at] = s_request (self, self->queue[at / depth], at % depth);
    for (uint32_t at = 0; at < count; at++) {
        s_transfer_t transfer = { .partition = self->queue[at], .futures = futures + (size_t) at * depth };
        int status = result == SNAPSHOTS_STOPPED ? result
                                                 : s_read_partition (self, &transfer, at + 1 == count);
        if (status != ZGRID_OK)
            self->queue[kept++] = transfer.partition;
        if (status == ZGRID_OVERFLOW)
            overflowed = self->is_large[transfer.partition] = true;
        else if (status != ZGRID_OK)
            result = result == ZGRID_OK || status == SNAPSHOTS_STOPPED ? status : result;
        else if (!self->is_large[transfer.partition]) { // An outlier says nothing about the next partitions
            most_pieces = MAX (most_pieces, transfer.pieces);
            most_bytes = MAX (most_bytes, transfer.bytes);
        }
        uint64_t round_trips = (transfer.pieces + depth - 1) / depth;
        self->in_transit = self->round_trip * (double) round_trips;
        for (uint32_t piece = 0; piece < depth; piece++)
            zgrid_future_destroy (&transfer.futures[piece]);
    }
    memmove (self->queue + kept, self->queue + count, (self->queued - count) * sizeof *self->queue);
    self->queued -= count - kept;
    if (result != ZGRID_OK)
        archive_window_close (&self->window);
    else if (most_pieces)
        archive_window_adapt (&self->window, most_pieces, most_bytes, overflowed);
    return result;
}
