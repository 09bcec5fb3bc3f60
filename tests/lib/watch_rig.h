//  watch_rig: a router and one storage actor in one thread, and clients that send CHANGES to them.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WATCH_RIG_H_INCLUDED
#define WATCH_RIG_H_INCLUDED

#include <stdio.h>

#include "data/journal_files/journal_block.h"
#include "lib/command_rig.h"
#include "lib/test.h"
#include "router/forward.h"
#include "storage/maps/storage_state.h"

#define S_PARTITIONS 8
#define S_CLIENTS 32

static rig_t s_rig;
static storage_config_t s_config;
static forward_t *s_forward;
static view_t *s_view;
static lease_t s_lease;
static buf_t s_journal;
static buf_t s_requests, s_replies; // Bodies between the router and the storage, as mark, size and bytes

static unsigned s_polls; // Bodies that the router has sent
static uint64_t s_transfer_until; // Until then, replies to the router are part of a slow transfer

//  The last reply to a client
typedef struct {
    int64_t ttl;
    uint64_t at;
    unsigned count, status;
    char cursor[10000];
    char changes[2000]; // For example "put a=1 delete b"
    char after_first[10100];
    bool snapshot, more, reachable;
} got_t;

static buf_t s_last_value; // Of the last reply that was OK
static got_t s_all[S_CLIENTS];
static unsigned s_client; // The one that asks next
#define s_got (s_all[s_client])

static void
s_enqueue (buf_t *queue, uint64_t mark, bytes_t body)
{
    const uint64_t head[] = { mark, body.size };
    buf_add (queue, head, sizeof head);
    buf_add (queue, body.data, body.size);
}

static bool
s_send (void *arg, node_id_t node, uint32_t actor, uint64_t mark, bytes_t body)
{
    (void) arg, (void) node, (void) actor;
    s_enqueue (&s_requests, mark, body);
    s_polls++;
    return true;
}

static uint64_t
s_progress_at (void *arg, node_id_t node, uint32_t actor)
{
    (void) arg, (void) node, (void) actor;
    return s_rig.moment.now < s_transfer_until ? s_rig.moment.now : s_transfer_until;
}

static void
s_release (void *arg, unsigned tag, const bytes_t *before, size_t before_count, const bytes_t *frames,
           size_t count, uint64_t records)
{
    (void) arg, (void) tag, (void) before_count, (void) count, (void) records;
    s_enqueue (&s_replies, bytes_load8 (before[0].data), frames[0]);
}

static void
s_read_change (got_t *got, mp_reader_t *reader, bool is_first)
{
    uint32_t fields;
    bytes_t kind, key, mark;
    mp_token_t value, ttl;
    ck_assert (mp_array (reader, &fields) && mp_bytes (reader, &kind) && mp_bytes (reader, &key));
    mp_reader_t field = *reader;
    ck_assert (mp_next (&field, &value) && mp_skip (reader) && mp_skip (reader) && mp_next (reader, &ttl)
               && mp_bytes (reader, &mark));
    size_t at = strlen (got->changes);
    bool has_value = value.kind == MP_BYTES;
    snprintf (got->changes + at, sizeof got->changes - at, "%s%.*s %.*s%s%.*s", at ? " " : "",
              (int) kind.size, kind.data, (int) key.size, key.data, has_value ? "=" : "",
              has_value ? (int) value.bytes.size : 0, has_value ? (const char *) value.bytes.data : "");
    got->ttl = ttl.integer;
    if (is_first)
        snprintf (got->after_first, sizeof got->after_first, "%s%.*s", got->cursor, (int) mark.size,
                  mark.data);
}

static void
s_reply (void *arg, bytes_t route, const bytes_t *envelope, size_t envelope_count, bytes_t body,
         uint64_t records)
{
    mp_reader_t reader;
    reply_t reply;
    uint32_t count;
    bytes_t cursor;
    mp_token_t snapshot, more;
    (void) arg, (void) route, (void) envelope, (void) envelope_count, (void) records;
    ck_assert (wire_open (body, &reader) && wire_next_reply (&reader, &reply) == WIRE_RECORD);
    got_t *got = &s_all[reply.id - 1];
    got->at = s_rig.moment.now;
    got->count++;
    got->status = reply.status;
    if (reply.status != ZGRID_OK || bytes_is (reply.value.bytes, "\x90")) // The watch was closed
        return;
    buf_reset (&s_last_value);
    buf_add (&s_last_value, reply.value.bytes.data, reply.value.bytes.size);
    reader = mp_of (reply.value.bytes);
    ck_assert (mp_array (&reader, &count) && mp_bytes (&reader, &cursor) && mp_array (&reader, &count));
    for (uint32_t at = 0; at < count; at++)
        s_read_change (got, &reader, at == 0);
    ck_assert (mp_map (&reader, &count) && mp_skip (&reader) && mp_next (&reader, &snapshot));
    ck_assert (mp_skip (&reader) && mp_next (&reader, &more));
    got->snapshot = snapshot.integer;
    got->more = more.integer;
    got->reachable = memmem (reader.at, (size_t) (reader.end - reader.at), "reachable", 9) != NULL;
    snprintf (got->cursor, sizeof got->cursor, "%.*s", (int) cursor.size, cursor.data);
}

static buf_t *
s_journal_buffer (void *arg, uint64_t batch)
{
    (void) arg, (void) batch;
    return &s_journal;
}

static void
s_execute (uint64_t mark, bytes_t body)
{
    bytes_t before = bytes_of (&mark, sizeof mark);
    request_batch_t batch = { .moment = s_rig.moment, .before = &before, .before_count = 1 };
    buf_t out = BUF_INIT;
    wire_begin (&out);
    ck_assert (wire_open (body, &batch.reader) && !storage_batch (s_rig.storage[0], &batch, &out, SIZE_MAX));
    if (out.size > WIRE_SIGNATURE_SIZE && !out.failed)
        s_enqueue (&s_replies, mark, buf_bytes (&out));
    buf_clear (&out);
}

static void
s_receive (uint64_t mark, bytes_t body)
{
    forward_receive (s_forward, mark, body, s_rig.moment.now);
}

static bool
s_drain (buf_t *queue, void (*handle) (uint64_t mark, bytes_t body))
{
    bool any = queue->size;
    for (size_t at = 0; at < queue->size; at += 16 + bytes_load8 (queue->data + at + 8))
        handle (bytes_load8 (queue->data + at),
                bytes_of (queue->data + at + 16, bytes_load8 (queue->data + at + 8)));
    buf_reset (queue);
    return any;
}

//  Runs both sides until they are idle, and then again every 5 ms for some time.
static void
s_run (uint64_t milliseconds)
{
    for (uint64_t end = s_rig.moment.now + milliseconds;; rig_pass (&s_rig, 5)) {
        for (bool busy = true; busy;) {
            forward_turn (s_forward, s_rig.moment.now);
            busy = s_drain (&s_requests, s_execute);
            storage_flush (s_rig.storage[0], s_rig.moment.now);
            storage_resume (s_rig.storage[0], s_rig.moment.now);
            busy = (s_rig.moment.now >= s_transfer_until && s_drain (&s_replies, s_receive)) || busy;
        }
        if (s_rig.moment.now >= end)
            return;
    }
}

static void
s_publish_view (void)
{
    s_view->version++;
    view_t *copy = view_copy (s_view);
    ck_assert (storage_set_view (s_rig.storage[0], s_view, s_rig.moment.now));
    forward_set_view (s_forward, &copy);
}

//  Starts the node, and replays the records in `disk`.
static void
s_start (bytes_t disk, bool accepts_loss)
{
    ck_assert (rig_open_with (&s_rig, &s_config, NULL));
    storage_t *storage = s_rig.storage[0];
    const restore_clock_t clock = { s_rig.moment.now, s_rig.moment.now };
    for (journal_record_t record; journal_record_next (&record, &disk);)
        ck_assert (storage_restore (storage, &record, &clock));
    ck_assert (storage_restored (storage));
    if (accepts_loss)
        storage_accept_loss (storage);
    storage_join (storage, 1, &s_lease,
                  &(storage_port_t) { .journal = s_journal_buffer, .release = s_release });
    const forward_port_t port = { .send = s_send, .reply = s_reply, .progress_at = s_progress_at };
    s_forward = forward_new (&(forward_config_t) { .self = 1 }, &port);
    for (uint32_t partition = 0; partition < S_PARTITIONS; partition++)
        s_view->parts[partition].epoch++;
    s_publish_view ();
}

static void
s_stop (void)
{
    forward_destroy (&s_forward);
    rig_close (&s_rig);
}

static void
s_setup (void)
{
    s_view = view_new (S_PARTITIONS);
    s_view->cluster = 77;
    view_add_member (s_view, &(member_t) { .id = 1, .actors = 1, .generation = 1 });
    for (uint32_t partition = 0; partition < S_PARTITIONS; partition++)
        s_view->parts[partition] = (part_t) { .primary = 1, .reps = { 1 }, .reps_count = 1 };
    s_config = rig_config (1, S_PARTITIONS);
    memcpy (s_view->seed, s_config.seed, sizeof s_view->seed); // Or loaded entries could not be found
    s_config.history_bytes = 10000;
    s_config.maps_max = 4;
    s_start (bytes_of (NULL, 0), false);
}

static void
s_teardown (void)
{
    s_stop ();
    view_destroy (&s_view);
    buf_clear (&s_journal);
    buf_clear (&s_last_value);
    buf_clear (&s_requests);
    buf_clear (&s_replies);
}

//  Sends a CHANGES. Returns its status, or -1 if it is still waiting.
static int
s_ask_in (const char *map, const char *key, const char *cursor, options_t options)
{
    char sent[sizeof s_got.after_first];
    snprintf (sent, sizeof sent, "%s", cursor ? cursor : "");
    request_t request = { .id = 1 + s_client, .op = OP_CHANGES, .map = bytes_str (map) };
    request.key = bytes_str (key);
    request.has_key = key != NULL;
    request.value = cursor ? value_bytes (bytes_str (sent)) : value_nil ();
    memset (&s_got, 0, sizeof s_got);
    snprintf (s_got.cursor, sizeof s_got.cursor, "%.9999s", sent);
    group_t *group = forward_open (s_forward, bytes_str ("client"), NULL, 0);
    forward_record (s_forward, group, &request, &options, NULL, 0, s_rig.moment.now);
    forward_close (s_forward, group, s_rig.moment.now);
    s_run (0);
    return s_got.count ? (int) s_got.status : -1;
}

#endif
