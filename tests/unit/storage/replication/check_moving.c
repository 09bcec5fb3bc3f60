//  moves: what travels from one storage to another arrives as it was, whatever its size, and whatever
//  happens to it meanwhile; what is not such a batch changes nothing.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <stdlib.h>

#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "data/backup_files/snapshot_chunk.h"
#include "storage/replication/replica.h"
#include "storage/maps/map.h"
#include "storage/limits/storage_maps.h"
#include "monitoring/statistics/stats.h"

TEST_CASE ("all", .timeout = TEST_TIMEOUT);

TEST (items_of_a_chunk_are_read_as_they_were_written)
{
    buf_t out = BUF_INIT;
    snapshot_chunk_map_t map = { bytes_str ("map"), 7 };
    snapshot_chunk_entry_t entries[] = { { bytes_str ("key"), bytes_str ("value"), 5, 0, 9, false },
                                         { bytes_str (""), bytes_str (""), 6, 77, 0, false } };
    snapshot_chunk_add_map (&out, &map);
    for (size_t at = 0; at < 2; at++) {
        size_t before = out.size;
        snapshot_chunk_add_entry (&out, &entries[at]);
        ck_assert_uint_eq (out.size - before, snapshot_chunk_entry_size (&entries[at]));
    }
    const uint8_t *at = out.data, *end = out.data + out.size;
    snapshot_chunk_map_t map_back;
    snapshot_chunk_entry_t back;
    ck_assert_int_eq (snapshot_chunk_next (&at, end, &map_back, &back), SNAPSHOT_CHUNK_IS_MAP);
    ck_assert (bytes_equal (map_back.name, map.name) && map_back.entries == 7);
    for (size_t i = 0; i < 2; i++) {
        ck_assert_int_eq (snapshot_chunk_next (&at, end, &map_back, &back), SNAPSHOT_CHUNK_IS_ENTRY);
        ck_assert (bytes_equal (back.key, entries[i].key) && bytes_equal (back.value, entries[i].value));
        ck_assert (back.version == entries[i].version && back.left == entries[i].left
                   && back.age == entries[i].age);
    }
    ck_assert_int_eq (snapshot_chunk_next (&at, end, &map_back, &back), SNAPSHOT_CHUNK_END);
    //  Cut off anywhere it is no chunk, but where an item ends
    size_t ends[] = { 0, SNAPSHOT_CHUNK_MAP_HEAD + 3,
                      SNAPSHOT_CHUNK_MAP_HEAD + 3 + snapshot_chunk_entry_size (&entries[0]), out.size };
    for (size_t size = 0, next = 0; size <= out.size; size++) {
        ck_assert_int_eq (snapshot_chunk_is_sound (bytes_of (out.data, size)), size == ends[next]);
        next += size == ends[next];
    }
    //  Entries need a map
    ck_assert (!snapshot_chunk_is_sound (bytes_of (out.data + ends[1], out.size - ends[1])));
    buf_clear (&out);
}

//  ------------------------------------------------------------------------------------------------
//  Member 0 is primary and alone; member 1 learns.

static void
s_put (copies_t *copies, const char *map, const char *key, const char *value, uint64_t px)
{
    copies_ask (copies, 0,
                &(copies_ask_t) { .op = OP_PUT, .id = 1, .map = map, .key = key, .value = value, .px = px });
    copies->reply_count = 0;
}

static void
s_open (copies_t *copies, uint64_t move_bytes)
{
    storage_config_t config = rig_config (1, 1);
    config.move_bytes = move_bytes;
    copies_open (copies, 2, 1, &config);
}

static void
s_begin (copies_t *copies)
{
    part_t *part = copies_part (copies);
    part->epoch++;
    part->learner = 2;
    copies_publish (copies, -1);
}

static void
s_join (copies_t *copies)
{
    part_t *part = copies_part (copies);
    ck_assert (copies->asked[PEER_JOIN] > 0 && copies->asked[PEER_DROP_LEARNER] == 0);
    part->epoch++;
    part->learner = 0;
    part->reps[part->reps_count++] = 2;
    copies_publish (copies, -1);
    copies_run (copies, 200);
    for (int index = 0; index < 2; index++)
        storage_verify (copies->storage[index]);
    ck_assert_uint_eq (storage_partition_digest (copies->storage[0], 0),
                       storage_partition_digest (copies->storage[1], 0));
}

static const entry_t *
s_entry (copies_t *copies, int index, const char *map, const char *key)
{
    storage_t *storage = copies->storage[index];
    map_t *found = map_find (storage, bytes_str (map));
    store_t *store = found ? map_store (found, 0) : NULL;
    bytes_t bytes = bytes_str (key);
    return store ? store_find (store, storage_hash (storage, bytes), bytes).entry : NULL;
}

TEST (a_copy_takes_every_step_and_everything_with_it)
{
    copies_t copies;
    migration_info_t moves[2];
    s_open (&copies, 0);
    s_put (&copies, "old", "key", "value", 0);
    uint64_t old = copies.now;
    copies.now += 900000; // The leases live a little longer
    s_put (&copies, "new", "key", "value", 60000);
    copies_ask_t incr = { .op = OP_INCR, .id = 5, .map = "new", .key = "number", .session = 1 };
    copies_ask (&copies, 0, &incr);
    s_begin (&copies);
    ck_assert_uint_eq (storage_moves (copies.storage[0], moves, 2), 1);
    ck_assert (moves[0].state == MOVE_LEARNER && moves[0].target == 2 && moves[0].epoch == 2);
    copies_run (&copies, 300);
    ck_assert_uint_eq (storage_moves (copies.storage[0], moves, 0), 1);
    ck_assert_int_eq (copies.move.state, MOVE_JOINT);
    ck_assert_uint_eq (copies.move.entries, 3);
    ck_assert_uint_gt (copies.move.bytes, 0);
    ck_assert_uint_ge (copies.move.total * 2, copies.move.bytes);
    s_join (&copies);
    for (migration_state_t state = MOVE_LEARNER; state <= MOVE_JOINT; state++)
        ck_assert_uint_eq (copies.states[state], 1);
    ck_assert (copies.states[MOVE_DONE] == 1 && copies.states[MOVE_ABORTED] == 0);
    ck_assert_uint_eq (storage_moves (copies.storage[0], moves, 2), 0);
    //  How long ago it was used, how long it lives, which version it has
    const entry_t *from = s_entry (&copies, 0, "old", "key"), *to = s_entry (&copies, 1, "old", "key");
    for (int index = 0; index < 2; index++) {
        const access_clock_t *ages = &copies.storage[index]->ages;
        ck_assert_uint_le (ages->now - old - access_clock_since (ages, entry_access (index ? to : from)),
                           1024);
    }
    ck_assert_uint_eq (entry_version (to), entry_version (from));
    from = s_entry (&copies, 0, "new", "key");
    to = s_entry (&copies, 1, "new", "key");
    ck_assert_uint_ge (entry_deadline (to), entry_deadline (from));
    ck_assert_uint_le (entry_deadline (to), entry_deadline (from) + 500);
    //  The result of a request is known there as well: member 1 takes over
    part_t *part = copies_part (&copies);
    part->epoch++;
    part->primary = 2;
    copies_publish (&copies, -1);
    copies_run (&copies, 100);
    copies.reply_count = 0;
    copies_ask (&copies, 1, &incr);
    copies_run (&copies, 100);
    ck_assert_int_eq (copies_reply (&copies, 5)->number, 1);
    copies_close (&copies);
}

TEST (the_order_of_messages_moves_with_its_partition)
{
    copies_t copies;
    const publication_id_t id = { 1, 10 };
    publication_id_t found[LAST_PUBLICATIONS_WAYS];
    s_open (&copies, 0);
    //  The keys from 1,000 on belong to another partition.
    for (uint64_t key = 0; key < 1010; key++)
        last_publications_add (&copies.storage[0]->publications, key >= 1000, bytes_of (&key, sizeof key),
                               publication_id_bytes (&id), copies.now);
    s_begin (&copies);
    copies_run (&copies, 200);
    s_join (&copies);
    for (uint64_t key = 0; key < 1010; key++)
        ck_assert_uint_eq (last_publications_find (&copies.storage[1]->publications, key, copies.now, found),
                           key < 1000);
    ck_assert (publication_id_equal (found[0], id));
    copies_close (&copies);
}

//  Whenever the primary looks, its last write is still on the way, as it is between distant members.
TEST (a_learner_joins_although_writes_never_pause)
{
    copies_t copies;
    s_open (&copies, 0);
    s_begin (&copies);
    for (unsigned round = 0; round < 400 && !copies.asked[PEER_JOIN]; round++, copies.now += 5) {
        copies_deliver (&copies);
        s_put (&copies, "map", "key", "value", 0);
        storage_replicate (copies.storage[0], copies.now);
        storage_flush (copies.storage[0], copies.now);
    }
    s_join (&copies);
    copies_close (&copies);
}

TEST (an_empty_partition_moves)
{
    copies_t copies;
    s_open (&copies, 0);
    s_begin (&copies);
    copies_run (&copies, 300);
    ck_assert_uint_eq (copies.move.entries, 0);
    s_join (&copies);
    copies_close (&copies);
}

TEST (large_values_travel_in_parts)
{
    copies_t copies;
    s_open (&copies, 0);
    size_t size = 32u << 20;
    char *value = malloc (size + 1);
    memset (value, 'x', size);
    value[size] = 0;
    s_put (&copies, "map", "large", value, 0);
    value[size / 2] = 0;
    s_put (&copies, "map", "second", value, 0);
    s_put (&copies, "map", "small", "value", 0);
    s_begin (&copies);
    copies_run (&copies, 3000);
    ck_assert_uint_ge (copies.streamed, (size + size / 2) / REPLICA_MESSAGE_MAX);
    ck_assert_uint_le (copies.streamed_max, REPLICA_MESSAGE_MAX + 128);
    s_join (&copies);
    ck_assert_uint_eq (entry_value (s_entry (&copies, 1, "map", "large")).size, size);
    free (value);
    copies_close (&copies);
}

static request_key_t
s_request (const copies_t *copies, uint64_t id)
{
    request_key_t request = { .id = id };
    request.session[3] = (uint8_t) copies->view->era;
    request.session[15] = (uint8_t) (id % 2);
    return request;
}

//  One result needs many chunks, and the others exceed the limit of their session only together. Runs 1 and 2
//  lose messages.
TEST_LOOP (results_beyond_the_usual_limits_move_with_their_sessions, 0, 3)
{
    enum { COUNT = 100, LARGEST = 5 << 20, OTHERS = 40000 };
    copies_t copies;
    s_open (&copies, 0);
    uint8_t *bytes = malloc (LARGEST + COUNT);
    for (size_t at = 0; at < LARGEST + COUNT; at++)
        bytes[at] = (uint8_t) (at % 251);
    s_put (&copies, "map", "key", "value", 0);
    for (uint64_t id = 1; id <= COUNT; id++) {
        request_key_t request = s_request (&copies, id);
        ck_assert (dedup_record_whole (&copies.storage[0]->partitions->sessions, &request, 1,
                                       bytes_of (bytes + id, id == 1 ? LARGEST : OTHERS)));
    }
    s_begin (&copies);
    for (int step = 0; step < 4000; step++) {
        if ((_i == 1 || _i == 2) && step < 400 && step % 7 == 2 * _i)
            copies_lose (&copies);
        copies_deliver (&copies);
        copies.now += 5;
        for (int index = 0; index < 2; index++) {
            storage_replicate (copies.storage[index], copies.now);
            storage_flush (copies.storage[index], copies.now);
        }
    }
    s_join (&copies);
    size_t complete = 0;
    for (uint64_t id = 1; id <= COUNT; id++) {
        request_key_t request = s_request (&copies, id);
        request_done_t done;
        ck_assert_int_eq (dedup_find (&copies.storage[1]->partitions->sessions, &request, &done),
                          REQUEST_KNOWN);
        complete += bytes_equal (done.result, bytes_of (bytes + id, id == 1 ? LARGEST : OTHERS));
    }
    ck_assert_uint_eq (complete, COUNT);
    if (_i == 0)
        ck_assert_uint_lt (copies.streamed_bytes, (LARGEST + COUNT * OTHERS) * 101 / 100);
    free (bytes);
    copies_close (&copies);
}

TEST (whatever_its_size_and_whatever_is_lost)
{
    static const uint64_t sizes[] = { 60, 200, 1000, 5000 };
    unsigned random = 7;
    for (size_t which = 0; which < sizeof sizes / sizeof sizes[0]; which++) {
        copies_t copies;
        s_open (&copies, sizes[which]);
        char map[8], key[16], value[1200];
        for (unsigned step = 0; step < 2000; step++) {
            if (step == 600)
                s_begin (&copies);
            random = random * 1103515245 + 12345;
            snprintf (map, sizeof map, "m%u", (random >> 8) % 7);
            snprintf (key, sizeof key, "k%u", (random >> 12) % 150);
            memset (value, 'v', sizeof value);
            value[(random >> 16) % (sizeof value - 1)] = 0;
            op_t op = step < 600 || random >> 29 < 3 ? OP_PUT : random >> 29 < 5 ? OP_DEL : OP_PEXPIRE;
            copies_ask (&copies, 0,
                        &(copies_ask_t) { .op = op,
                                          .id = step + 1,
                                          .map = map,
                                          .key = key,
                                          .value = op == OP_PEXPIRE ? "1000000" : value,
                                          .session = 1 + (int) step % 20 });
            copies.reply_count = 0;
            if (random % 11 == 0)
                copies_lose (&copies);
            else if (step > 600 && step % 4 == 0)
                copies_run (&copies, 5);
        }
        copies_run (&copies, 5000);
        ck_assert_uint_le (copies.streamed_max, (sizes[which] < 3000 ? 3000 : sizes[which]) + 20000);
        s_join (&copies);
        copies_close (&copies);
    }
}

TEST (maps_come_and_go_meanwhile)
{
    copies_t copies;
    s_open (&copies, 100);
    char key[16];
    for (unsigned at = 0; at < 200; at++) {
        snprintf (key, sizeof key, "k%u", at);
        s_put (&copies, at % 2 ? "goes" : "stays", key, "value", 0);
    }
    copies.room = 1000;
    s_begin (&copies);
    copies_run (&copies, 25);
    ck_assert_int_eq (copies.move.state, MOVE_SNAPSHOT);
    copies.room = SIZE_MAX;
    copies_ask (&copies, 0, &(copies_ask_t) { .op = OP_DESTROY, .map = "goes", .id = 1 });
    s_put (&copies, "goes", "again", "value", 0);
    s_put (&copies, "comes", "key", "value", 0);
    copies_run (&copies, 1000);
    s_join (&copies);
    ck_assert (s_entry (&copies, 1, "goes", "again") && s_entry (&copies, 1, "comes", "key"));
    ck_assert (!s_entry (&copies, 1, "goes", "k1") && s_entry (&copies, 1, "stays", "k2"));
    copies_close (&copies);
}

TEST (the_pace_and_a_pause_are_no_fault_of_the_learner)
{
    copies_t copies;
    s_open (&copies, 100);
    char key[16];
    for (unsigned at = 0; at < 50; at++) {
        snprintf (key, sizeof key, "k%u", at);
        s_put (&copies, "map", key, "value", 0);
    }
    copies.room = 0;
    s_begin (&copies);
    copies_run (&copies, 10000);
    ck_assert_int_eq (copies.move.state, MOVE_SNAPSHOT);
    ck_assert_uint_eq (copies.streamed, 0);
    copies.room = 1; // One batch
    storage_stream (copies.storage[0], copies.now);
    ck_assert_uint_eq (copies.streamed, 1);
    copies_run (&copies, 10000);
    ck_assert_uint_eq (copies.streamed, 1);
    copies.room = SIZE_MAX;
    copies.view->moves_paused = 1;
    copies_publish (&copies, -1);
    copies_run (&copies, 10000);
    ck_assert_uint_eq (copies.streamed, 1);
    ck_assert_uint_eq (copies.asked[PEER_DROP_LEARNER], 0);
    //  A copy that is missing is made even then
    copies.view->copies = 2;
    copies_publish (&copies, -1);
    copies_run (&copies, 1000);
    s_join (&copies);
    copies_close (&copies);
}

TEST (a_silent_learner_costs_a_few_batches_and_is_given_up)
{
    copies_t copies;
    s_open (&copies, 1000);
    char key[16];
    for (unsigned at = 0; at < 5000; at++) {
        snprintf (key, sizeof key, "k%u", at);
        s_put (&copies, "map", key, "some value", 0);
    }
    copies.room = 10000;
    s_begin (&copies);
    copies_run (&copies, 15);
    ck_assert_int_eq (copies.move.state, MOVE_SNAPSHOT);
    unsigned before = copies.streamed;
    copies.room = SIZE_MAX;
    copies.cut[1][0] = true;
    copies_run (&copies, 10000);
    ck_assert_uint_gt (copies.asked[PEER_DROP_LEARNER], 0);
    ck_assert_uint_le (copies.streamed - before, REPLICA_CHUNKS * 40);
    ck_assert_uint_le (copies.move.bytes, REPLICA_CHUNKS * 1000 * 12);
    //  The view says so, and nothing of it counts
    part_t *part = copies_part (&copies);
    part->epoch++;
    part->learner = 0;
    copies_publish (&copies, -1);
    ck_assert_uint_eq (copies.states[MOVE_ABORTED], 1);
    ck_assert_uint_eq (storage_moves (copies.storage[0], NULL, 0), 0);
    copies_close (&copies);
}

//  ------------------------------------------------------------------------------------------------
//  Slow links

#define S_DATA 6000000 // Bytes in the partition
#define S_QUEUE 1024

//  The connection for chunks. Everything else arrives at once.
typedef struct {
    copies_message_t queue[S_QUEUE];
    uint64_t arrives_at[S_QUEUE];
    size_t sent, delivered;
    uint64_t busy_until, bytes;
    size_t lost; // The message with this number, counted from 1, does not arrive
} s_link_t;

static bool
s_takes_link (const copies_message_t *message)
{
    peer_head_t head;
    mp_reader_t reader;
    uint32_t count;
    peer_message_t decoded;
    ck_assert (peer_open (bytes_of (message->bytes, message->size), &head, &reader));
    peer_type_t type = peer_next (&reader, &count);
    ck_assert (peer_decode (&reader, type, count, &decoded));
    return type == PEER_SNAP_CHUNK || (type == PEER_SNAP_PROBE && decoded.snap_probe.number);
}

//  Runs at 10 Mbit/s until the primary has decided about its learner. Returns how long that took.
static uint64_t
s_run_slowly (copies_t *copies, s_link_t *link)
{
    uint64_t began = copies->now;
    for (; !copies->asked[PEER_JOIN] && !copies->asked[PEER_DROP_LEARNER]; copies->now += 5) {
        size_t kept = 0;
        for (size_t at = 0; at < copies->message_count; at++) {
            copies_message_t message = copies->messages[at];
            if (!s_takes_link (&message)) {
                copies->messages[kept++] = message;
                continue;
            }
            ck_assert_uint_lt (link->sent, S_QUEUE);
            link->bytes += message.size;
            link->busy_until = (link->busy_until > copies->now ? link->busy_until : copies->now)
                               + message.size / PEER_SLOWEST_LINK;
            link->arrives_at[link->sent] = link->busy_until;
            link->queue[link->sent++] = message;
        }
        copies->message_count = kept;
        while (link->delivered < link->sent && link->arrives_at[link->delivered] <= copies->now) {
            copies_message_t message = link->queue[link->delivered++];
            if (link->delivered == link->lost)
                free (message.bytes);
            else
                copies->messages[copies->message_count++] = message;
        }
        copies_deliver (copies);
        for (int index = 0; index < copies->count; index++) {
            storage_replicate (copies->storage[index], copies->now);
            storage_flush (copies->storage[index], copies->now);
        }
    }
    while (link->delivered < link->sent)
        free (link->queue[link->delivered++].bytes);
    return copies->now - began;
}

static void
s_begin_large (copies_t *copies, size_t value_size)
{
    s_open (copies, 0);
    char key[16], *value = calloc (value_size + 1, 1);
    memset (value, 'x', value_size);
    for (unsigned at = 0; at < S_DATA / value_size; at++) {
        snprintf (key, sizeof key, "k%u", at);
        s_put (copies, "map", key, value, 0);
    }
    free (value);
    s_begin (copies);
}

TEST_LOOP (a_slow_link_carries_each_chunk_once, 0, 2)
{
    copies_t copies;
    s_link_t link = { .lost = 0 };
    s_begin_large (&copies, _i ? 3000000 : 5000);
    s_run_slowly (&copies, &link);
    s_join (&copies);
    ck_assert_uint_lt (link.bytes, S_DATA + S_DATA / 50);
    copies_close (&copies);
}

TEST (a_gap_causes_one_resend_although_many_probes_report_it)
{
    copies_t copies;
    s_link_t link = { .lost = 2 };
    s_begin_large (&copies, 5000);
    s_run_slowly (&copies, &link);
    s_join (&copies);
    ck_assert_uint_lt (link.bytes, S_DATA + S_DATA / 50 + REPLICA_CHUNKS * REPLICA_MESSAGE_MAX);
    copies_close (&copies);
}

//  The link is busy for longer than a silent learner would be waited for.
TEST (a_learner_that_answers_is_given_time_for_the_chunks_in_flight)
{
    copies_t copies;
    s_begin_large (&copies, 5000);
    s_link_t link = { .busy_until = copies.now + 3000 };
    s_run_slowly (&copies, &link);
    s_join (&copies);
    copies_close (&copies);
}

TEST_LOOP (a_learner_that_gets_no_chunks_is_given_up_and_sooner_if_it_is_silent, 0, 2)
{
    copies_t copies;
    s_begin_large (&copies, 5000);
    copies.room = 0;
    copies_run (&copies, 20);
    ck_assert_int_eq (copies.move.state, MOVE_SNAPSHOT);
    copies.room = SIZE_MAX;
    copies.cut[1][0] = _i;
    s_link_t link = { .busy_until = UINT32_MAX * UINT64_C (1000) };
    ck_assert_uint_lt (s_run_slowly (&copies, &link), _i ? 2050 : 3750);
    ck_assert_uint_gt (copies.asked[PEER_DROP_LEARNER], 0);
    copies_close (&copies);
}

TEST (chunks_wait_for_a_while_if_a_backup_does_not_answer)
{
    copies_t copies;
    storage_config_t config = rig_config (1, 1);
    copies_open_settled (&copies, 3, 1, &config);
    part_t *part = copies_part (&copies);
    part->reps[part->reps_count++] = 3;
    copies.cut[2][0] = true;
    s_begin (&copies);
    copies_run (&copies, 1500);
    ck_assert_int_eq (copies.move.state, MOVE_SNAPSHOT);
    ck_assert_uint_eq (copies.streamed, 0);
    copies_run (&copies, 1000);
    ck_assert_uint_gt (copies.streamed, 0);
    ck_assert_uint_eq (copies.asked[PEER_DROP_LEARNER], 0);
    copies_close (&copies);
}

TEST (no_chunks_are_sent_while_a_standby_is_being_dismissed)
{
    copies_t copies;
    storage_config_t config = rig_config (1, 1);
    copies_open_settled (&copies, 3, 1, &config);
    part_t *part = copies_part (&copies);
    part->standby = 3;
    part->electable = true;
    s_begin (&copies);
    s_put (&copies, "map", "key", "value", 0);
    copies_run (&copies, 300);
    ck_assert_uint_gt (copies.asked[PEER_COMMIT_ALONE], 0);
    ck_assert_uint_eq (copies.streamed, 0);
    part->electable = false;
    s_begin (&copies);
    copies_run (&copies, 300);
    part->standby = 0;
    s_join (&copies);
    copies_close (&copies);
}

//  ------------------------------------------------------------------------------------------------
//  Batches that are none

typedef struct {
    uint64_t partition, epoch, snapshot, index, flags;
    node_id_t from;
    bytes_t bytes;
} s_batch_t;

static void
s_send (copies_t *copies, const s_batch_t *batch, size_t cut_off)
{
    buf_t out = BUF_INIT;
    peer_begin (&out, &(peer_head_t) { copies->view->cluster, batch->from, 2 });
    wire_add_array (&out, 7);
    wire_add_uint (&out, PEER_SNAP_CHUNK);
    wire_add_uint (&out, batch->partition);
    wire_add_uint (&out, batch->epoch);
    wire_add_uint (&out, batch->snapshot);
    wire_add_uint (&out, batch->index);
    wire_add_uint (&out, batch->flags);
    wire_add_bytes (&out, batch->bytes);
    storage_peer (copies->storage[1], bytes_of (out.data, out.size - cut_off), copies->now);
    storage_flush (copies->storage[1], copies->now);
    buf_clear (&out);
}

static uint64_t
s_refused (copies_t *copies)
{
    const stats_t *stats = storage_stats (copies->storage[1]);
    return stats->peer_refused + stats->peer_stale;
}

TEST (what_is_no_batch_changes_nothing)
{
    copies_t copies;
    s_open (&copies, 0);
    s_put (&copies, "map", "key", "value", 0);
    copies.room = 0;
    s_begin (&copies);
    copies_run (&copies, 50);
    ck_assert_int_eq (copies.move.state, MOVE_SNAPSHOT);
    buf_t chunk = BUF_INIT, huge = BUF_INIT;
    snapshot_chunk_add_map (&chunk, &(snapshot_chunk_map_t) { bytes_str ("map"), 1 });
    snapshot_chunk_add_entry (
        &chunk, &(snapshot_chunk_entry_t) { bytes_str ("evil"), bytes_str ("v"), 1, 0, 0, false });
    buf_add (&huge, chunk.data, chunk.size);
    while (huge.size <= REPLICA_CHUNK_MAX)
        snapshot_chunk_add_entry (
            &huge,
            &(snapshot_chunk_entry_t) { bytes_str ("evil"), bytes_str ("vvvvvvvvvvvvvvvv"), 1, 0, 0, false });
    bytes_t whole = buf_bytes (&chunk);
    s_batch_t good = { 0, 2, 1, 1, 0, 1, whole };
    s_batch_t bad[] = { { 0, 2, 1, 2, 0, 1, whole }, // Out of order
                        { 0, 2, 1, 0, 0, 1, whole },
                        { 0, 3, 1, 1, 0, 1, whole }, // Another epoch
                        { 0, 1, 1, 1, 0, 1, whole },
                        { 0, 2, 2, 1, 0, 1, whole }, // Another snapshot
                        { 0, 2, 1, 1, 0, 2, whole }, // Not from the primary
                        { 0, 2, 1, 1, 0, 9, whole }, // From nobody
                        { 9, 2, 1, 1, 0, 1, whole }, // No such partition
                        { 0, 2, 1, 1, 0, 1, bytes_of (chunk.data, chunk.size - 1) },
                        { 0, 2, 1, 1, 0, 1, bytes_of (chunk.data + 1, chunk.size - 1) },
                        { 0, 2, 1, 1, 0, 1, buf_bytes (&huge) },
                        { 0, 2, 1, 1, CHUNK_MORE, 1, buf_bytes (&huge) },
                        { 0, 2, 1, 1, CHUNK_SESSIONS, 1, buf_bytes (&huge) },
                        { 0, 2, 1, 1, CHUNK_SESSIONS | CHUNK_MORE, 1, whole },
                        { 0, 2, 1, 1, CHUNK_RESULTS, 1, whole },
                        { 0, 2, 1, 1, CHUNK_RESULTS | CHUNK_LAST, 1, whole } };
    uint64_t digest = storage_partition_digest (copies.storage[1], 0);
    for (size_t at = 0; at < sizeof bad / sizeof bad[0]; at++) {
        uint64_t before = s_refused (&copies);
        s_send (&copies, &bad[at], 0);
        ck_assert_msg (s_refused (&copies) > before, "batch %zu is not counted", at);
        ck_assert_uint_eq (storage_partition_digest (copies.storage[1], 0), digest);
    }
    for (size_t cut_off = 1; cut_off < chunk.size; cut_off++) {
        uint64_t before = s_refused (&copies);
        s_send (&copies, &good, cut_off);
        ck_assert_uint_gt (s_refused (&copies), before);
        ck_assert_uint_eq (storage_partition_digest (copies.storage[1], 0), digest);
    }
    //  Nothing of it is in the way of what is right
    copies.room = SIZE_MAX;
    copies_run (&copies, 300);
    s_join (&copies);
    buf_clear (&chunk);
    buf_clear (&huge);
    copies_close (&copies);
}

//  Everything was written again since the reading began, so that it goes by the log: the tables are read to
//  their end all the same, a piece at a time, and the copy is whole.
TEST (a_table_without_anything_to_send_is_read_in_pieces)
{
    enum { KEYS = 30000 };
    copies_t copies;
    char key[16];
    s_open (&copies, 0);
    for (int round = 0; round < 2; round++) {
        for (int at = 0; at < KEYS; at++) {
            snprintf (key, sizeof key, "key%d", at);
            s_put (&copies, "m", key, round ? "new" : "old", 0);
            if (at % 500 == 0)
                copies_run (&copies, 5);
        }
        if (round)
            break;
        copies.room = 0;
        s_begin (&copies);
        copies_run (&copies, 100);
        ck_assert_int_eq (copies.move.state, MOVE_SNAPSHOT);
    }
    copies.room = SIZE_MAX;
    copies_run (&copies, 1000);
    ck_assert_uint_lt (copies.move.entries, KEYS / 10);
    s_join (&copies);
    copies_close (&copies);
}

//  No time passes, so none of the parts may depend on being sent again.
TEST (consecutive_large_entries_are_replicated_at_once)
{
    static char value[3 * REPLICA_MESSAGE_MAX];
    storage_config_t config = rig_config (1, 1);
    copies_t copies;
    copies_open_settled (&copies, 2, 2, &config);
    memset (value, 'x', sizeof value - 1);
    for (uint64_t id = 1; id <= 4; id++)
        copies_ask (&copies, 0,
                    &(copies_ask_t) { .op = OP_PUT, .id = id, .map = "map", .key = "key", .value = value });
    copies_pump (&copies);
    for (uint64_t id = 1; id <= 4; id++)
        ck_assert (copies_reply (&copies, id) && copies_reply (&copies, id)->status == ZGRID_OK);
    copies_close (&copies);
}
