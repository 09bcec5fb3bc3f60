//  check_op_stats: what a storage actor counts, times and tells of operations, maps, partitions and keys.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/command_rig.h"
#include "lib/test.h"
#include "base/mem.h"
#include "protocol/slot.h"
#include "monitoring/statistics/stats.h"

static rig_t s_rig;
static uint64_t s_time; // Nanoseconds that the clock tells
static uint64_t s_step; // It goes on by so many each time
static stats_table_t *s_sheet;

static uint64_t
s_clock (void)
{
    return s_time += s_step;
}

static void
s_open (uint32_t actors, uint32_t partitions)
{
    op_stats_config_t op_stats = { .clock = s_clock, .sampling = 1, .slow = 1000000 };
    storage_config_t config = rig_config (actors, partitions);
    config.op_stats = &op_stats;
    config.tracks_queues = true;
    s_time = s_step = 0;
    ck_assert (rig_open_with (&s_rig, &config, NULL));
}

static void
s_teardown (void)
{
    stats_table_destroy (&s_sheet);
    rig_verify (&s_rig);
    rig_close (&s_rig);
}

//  The request for a table, in words.
static stats_request_t
s_ask (const char *word, const options_t *options, const char *key, bool *good, const char **why)
{
    static buf_t s_body;
    value_t value = value_bytes (bytes_str (word));
    bytes_t key_bytes = bytes_str (key);
    request_t request;
    mp_reader_t reader;
    stats_request_t report;
    buf_reset (&s_body);
    wire_begin (&s_body);
    wire_request (&s_body, 1, OP_STATS, bytes_str (""), key ? &key_bytes : NULL, word ? &value : NULL,
                  options);
    ck_assert (wire_open (buf_bytes (&s_body), &reader)
               && wire_next_request (&reader, &request) == WIRE_RECORD);
    *good = stats_request_decode (&request, &report, why);
    return report;
}

//  Fills s_sheet from all actors as a router does. Returns the rows.
static uint32_t
s_report_page (const char *word, const options_t *options, const char *key)
{
    bool good;
    const char *why;
    stats_request_t report = s_ask (word, options, key, &good, &why);
    ck_assert (good && report.kind == STATS_REQUEST_TABLE);
    stats_table_destroy (&s_sheet);
    s_sheet = stats_table_new (report.which, report.most);
    for (uint32_t actor = 0; actor < s_rig.actors; actor++) {
        stats_table_t *part = stats_table_new (report.which, report.most);
        buf_t out = BUF_INIT;
        ck_assert (storage_report (s_rig.storage[actor], part, &report, s_rig.moment));
        wire_add_map (&out, STATS_TABLE_PAIRS);
        stats_table_encode (part, &out);
        ck_assert (stats_table_merge (s_sheet, buf_bytes (&out)));
        buf_clear (&out);
        stats_table_destroy (&part);
    }
    return stats_table_settle (s_sheet);
}

static uint32_t
s_report (const char *word)
{
    return s_report_page (word, NULL, NULL);
}

//  The row whose first cell is that text.
static const cell_t *
s_row (const char *id)
{
    for (uint32_t row = 0; row < stats_table_settle (s_sheet); row++)
        if (bytes_equal (stats_table_row (s_sheet, row)[0].bytes, bytes_str (id)))
            return stats_table_row (s_sheet, row);
    ck_abort_msg ("no row %s", id);
    return NULL;
}

static void
s_put (const char *map, const char *key, const char *value)
{
    rig_request_t ask = rig_words (OP_PUT, key, value, "");
    ask.map = bytes_str (map);
    ck_assert_uint_eq (rig_ask (&s_rig, &ask).status, ZGRID_OK);
}

static unsigned
s_do (op_t op, const char *map, const char *key)
{
    rig_request_t ask = rig_words (op, key, NULL, "");
    ask.map = bytes_str (map);
    return rig_ask (&s_rig, &ask).status;
}

//  ------------------------------------------------------------------------------------------------

TEST_CASE ("census", .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (words_that_stats_takes)
{
    static const char *const words[] = { "operations", "latency", "maps", "partitions",
                                         "hot",        "big",     "slow", "clients" };
    bool good;
    const char *why = NULL;
    s_open (1, 7);
    for (size_t at = 0; at < sizeof words / sizeof words[0]; at++) {
        stats_request_t report = s_ask (words[at], NULL, NULL, &good, &why);
        ck_assert (good && report.kind == STATS_REQUEST_TABLE
                   && report.which == stats_table_find (bytes_str (words[at])));
    }
    ck_assert (s_ask (NULL, NULL, NULL, &good, &why).kind == STATS_REQUEST_COUNTERS && good);
    ck_assert (s_ask ("process", NULL, NULL, &good, &why).kind == STATS_REQUEST_PROCESS && good);
    static const char *const wrong[] = { "", "map", "maps ", "MAPS", "everything" };
    for (size_t at = 0; at < sizeof wrong / sizeof wrong[0]; at++) {
        why = NULL;
        s_ask (wrong[at], NULL, NULL, &good, &why);
        ck_assert (!good && why);
    }
    options_t options = { .given = OPT_count, .count = 0 };
    s_ask ("maps", &options, NULL, &good, &why);
    ck_assert (!good);
    options.count = 10001;
    s_ask ("maps", &options, NULL, &good, &why);
    ck_assert (!good);
    static const char *const keys[] = { "x", "-1", "1 ", "9999999999" };
    for (size_t at = 0; at < sizeof keys / sizeof keys[0]; at++) {
        s_ask ("partitions", NULL, keys[at], &good, &why);
        ck_assert (!good);
    }
}

TEST (operations_are_counted_one_by_one)
{
    s_open (2, 7);
    for (int at = 0; at < 30; at++) {
        char key[16];
        snprintf (key, sizeof key, "k%d", at);
        s_put ("m", key, "value");
        s_do (OP_GET, "m", key);
        s_do (OP_GET, "m", "absent");
    }
    rig_do (&s_rig, OP_INCR, "k1", NULL, "");

    s_report ("operations");

    ck_assert_uint_eq (s_row ("PUT")[CELL_operations_records].number, 30);
    ck_assert_uint_eq (s_row ("PUT")[CELL_operations_failed].number, 0);
    ck_assert_uint_eq (s_row ("GET")[CELL_operations_records].number, 60);
    ck_assert_uint_eq (s_row ("GET")[CELL_operations_failed].number, 0);
    ck_assert_uint_eq (s_row ("INCR")[CELL_operations_records].number, 1);
    ck_assert_uint_eq (s_row ("INCR")[CELL_operations_failed].number, 1); // WRONGTYPE
    ck_assert_uint_gt (s_row ("PUT")[CELL_operations_bytes_in].number, 30 * strlen ("valuePUTm"));
    ck_assert_uint_gt (s_row ("GET")[CELL_operations_bytes_out].number, 30 * strlen ("value"));
}

//  A body of 40 GETs: groups of 16, 16 and 8, each of them one step of the clock.
TEST (a_group_of_records_shares_its_time)
{
    s_open (1, 7);
    op_stats_t *op_stats = storage_census (s_rig.storage[0]);
    bytes_t key = bytes_str ("k");
    s_step = 1600;
    wire_begin (&s_rig.body);
    for (uint64_t id = 1; id <= 40; id++)
        wire_request (&s_rig.body, id, OP_GET, bytes_str ("m"), &key, NULL, NULL);
    op_stats_begin (op_stats, bytes_str ("me"));
    ck_assert_uint_eq (rig_run (&s_rig, 0), 40);
    op_stats_answer (op_stats);

    s_report ("latency");

    const cell_t *row = s_row ("GET");
    const histogram_t *execute = row[CELL_latency_execute].histogram;
    ck_assert_uint_eq (execute->count, 40);
    ck_assert_uint_eq (execute->min, 100);
    ck_assert_uint_eq (execute->max, 200);
    ck_assert (histogram_mean (execute) == (32 * 100 + 8 * 200) / 40.0);
    const histogram_t *answer = row[CELL_latency_answer].histogram;
    ck_assert_uint_eq (answer->count, 40);
    ck_assert_uint_eq (answer->min, 4800);
    ck_assert_uint_eq (answer->max, 4800);
}

TEST (an_answer_that_waits_is_timed_until_it_leaves)
{
    s_open (1, 7);
    op_stats_t *op_stats = storage_census (s_rig.storage[0]);
    uint8_t packed[OP_STATS_PACKED_MAX];
    s_step = 10;
    op_stats_begin (op_stats, bytes_str ("me"));
    s_put ("m", "a", "1");
    size_t size = op_stats_pack (op_stats, packed);
    s_time += 5000;
    op_stats_begin (op_stats, bytes_str ("you"));
    s_do (OP_GET, "m", "a");
    op_stats_answer (op_stats);

    op_stats_answer_later (op_stats, bytes_of (packed, size));

    s_report ("latency");
    ck_assert_uint_eq (s_row ("PUT")[CELL_latency_answer].histogram->count, 1);
    ck_assert_uint_eq (s_row ("PUT")[CELL_latency_answer].histogram->max, 5040);
    ck_assert_uint_eq (s_row ("GET")[CELL_latency_answer].histogram->max, 10);
    //  Cut, it does no harm
    for (size_t cut = 0; cut < size; cut++)
        op_stats_answer_later (op_stats, bytes_of (packed, cut));
    s_report ("latency");
    ck_assert_uint_eq (s_row ("PUT")[CELL_latency_answer].histogram->count, 1);
}

TEST (a_slow_record_is_remembered_with_who_sent_it)
{
    s_open (1, 7);
    op_stats_t *op_stats = storage_census (s_rig.storage[0]);
    s_put ("m", "a", "a value");
    op_stats_begin (op_stats, bytes_of ("\x01\xab", 2));
    s_step = 999999;
    s_do (OP_GET, "m", "a");
    ck_assert_uint_eq (s_report ("slow"), 0);
    s_step = 2000000;
    op_stats_begin (op_stats, bytes_of ("\x01\xab", 2));
    s_do (OP_GET, "m", "a");

    ck_assert_uint_eq (s_report ("slow"), 1);

    const cell_t *row = stats_table_row (s_sheet, 0);
    ck_assert (bytes_equal (row[CELL_slow_op].bytes, bytes_str ("GET")));
    ck_assert (bytes_equal (row[CELL_slow_map].bytes, bytes_str ("m")));
    ck_assert (bytes_equal (row[CELL_slow_key].bytes, bytes_str ("a")));
    ck_assert (bytes_equal (row[CELL_slow_client].bytes, bytes_str ("01ab")));
    ck_assert (bytes_equal (row[CELL_slow_status].bytes, bytes_str ("OK")));
    ck_assert_uint_eq (row[CELL_slow_took_ns].number, 2000000);
    ck_assert_uint_eq (row[CELL_slow_group].number, 1);
    ck_assert_uint_eq (row[CELL_slow_at].number, s_rig.moment.wall);
}

//  ------------------------------------------------------------------------------------------------

#define S_MODEL_KEYS 40
#define S_MODEL_MAPS 3

static const char *const s_names[S_MODEL_MAPS] = { "one", "two", "drei \xc3\xa4" };

//  What operations must have counted.
typedef struct {
    map_counts_t maps[S_MODEL_MAPS];
    bool there[S_MODEL_MAPS][S_MODEL_KEYS];
    uint64_t reads[7], writes[7];
} s_model_t;

static void
s_step_put (s_model_t *model, unsigned map, const char *text, unsigned key)
{
    s_put (s_names[map], text, "value");
    model->there[map][key] = true;
    model->maps[map].puts++;
    model->writes[slot_partition (slot_of_key (bytes_str (text)), 7)]++;
}

static void
s_step_random (s_model_t *model, uint64_t dice)
{
    unsigned map = (unsigned) (dice >> 33) % S_MODEL_MAPS, key = (unsigned) (dice >> 40) % S_MODEL_KEYS;
    char text[16];
    snprintf (text, sizeof text, "k%u", key);
    uint32_t partition = slot_partition (slot_of_key (bytes_str (text)), 7);
    map_counts_t *counts = &model->maps[map];
    bool *there = &model->there[map][key];
    if (dice >> 60 < 2)
        s_step_put (model, map, text, key);
    else if (dice >> 60 < 5) {
        s_do (OP_DEL, s_names[map], text);
        ++*(*there ? &counts->del_hits : &counts->del_misses);
        *there = false;
        model->writes[partition]++;
    } else {
        s_do (OP_GET, s_names[map], text);
        ++*(*there ? &counts->get_hits : &counts->get_misses);
        model->reads[partition]++;
    }
}

static uint64_t
s_entries (const s_model_t *model, int map)
{
    uint64_t entries = 0;
    for (int key = 0; key < S_MODEL_KEYS; key++)
        entries += model->there[map][key];
    return entries;
}

static void
s_assert_partitions (const s_model_t *model, uint64_t entries)
{
    ck_assert_uint_eq (s_report ("partitions"), 7);
    uint64_t bytes = 0;
    for (uint32_t at = 0; at < 7; at++) {
        const cell_t *row = stats_table_row (s_sheet, at);
        ck_assert_uint_eq (row[CELL_partitions_partition].number, at);
        ck_assert_uint_eq (row[CELL_partitions_reads].number, model->reads[at]);
        ck_assert_uint_eq (row[CELL_partitions_writes].number, model->writes[at]);
        entries -= row[CELL_partitions_entries].number;
        bytes += row[CELL_partitions_used_bytes].number;
    }
    ck_assert_uint_eq (entries, 0);
    ck_assert_uint_eq (bytes, rig_stats (&s_rig).used_bytes);
}

//  Random operations on some maps.
TEST (counters_of_maps_and_partitions_are_those_of_a_model)
{
    static s_model_t model;
    uint64_t dice = 1, all = 0;
    s_open (2, 7);
    for (unsigned map = 0; map < S_MODEL_MAPS; map++) // DEL before the first PUT would be nobody's
        for (unsigned key = 0; key < S_MODEL_KEYS; key++) {
            char text[16];
            snprintf (text, sizeof text, "k%u", key);
            s_step_put (&model, map, text, key);
        }
    for (int step = 0; step < 20000; step++) {
        dice = dice * 6364136223846793005u + 1442695040888963407u;
        s_step_random (&model, dice);
    }

    ck_assert_uint_eq (s_report ("maps"), S_MODEL_MAPS);
    for (int map = 0; map < S_MODEL_MAPS; map++) {
        const cell_t *row = s_row (s_names[map]);
        all += s_entries (&model, map);
        ck_assert_uint_eq (row[CELL_maps_entries].number, s_entries (&model, map));
        ck_assert_uint_eq (row[CELL_maps_copies].number, 0);
        ck_assert_uint_eq (row[CELL_maps_puts].number, model.maps[map].puts);
        ck_assert_uint_eq (row[CELL_maps_get_hits].number, model.maps[map].get_hits);
        ck_assert_uint_eq (row[CELL_maps_get_misses].number, model.maps[map].get_misses);
        ck_assert_uint_eq (row[CELL_maps_del_hits].number, model.maps[map].del_hits);
        ck_assert_uint_eq (row[CELL_maps_del_misses].number, model.maps[map].del_misses);
    }
    s_assert_partitions (&model, all);
}

TEST (expired_entries_are_counted_for_their_map)
{
    s_open (2, 7);
    for (int at = 0; at < 50; at++) {
        char key[16];
        snprintf (key, sizeof key, "k%d", at);
        rig_do (&s_rig, OP_PUT, key, "v", "px=100");
        s_put ("other", key, "v");
    }
    rig_pass (&s_rig, 20000);

    s_report ("maps");

    ck_assert_uint_eq (s_row ("m")[CELL_maps_expired].number, 50);
    ck_assert_uint_eq (s_row ("m")[CELL_maps_entries].number, 0);
    ck_assert_uint_eq (s_row ("other")[CELL_maps_expired].number, 0);
    ck_assert_uint_eq (s_row ("other")[CELL_maps_entries].number, 50);
}

TEST (many_maps_come_page_by_page)
{
    s_open (2, 7);
    for (int at = 0; at < 300; at++) {
        char map[16];
        snprintf (map, sizeof map, "map%03d", at);
        for (int key = 0; key < 3; key++)
            s_put (map, key == 0 ? "a" : key == 1 ? "b" : "c", "v");
    }
    options_t options = { .given = OPT_count, .count = 37 };
    char after[16] = "";
    uint32_t seen = 0;
    bool more = true;
    for (int page = 0; more && page < 100; page++) {
        uint32_t rows = s_report_page ("maps", &options, *after ? after : NULL);
        ck_assert_uint_gt (rows, 0);
        for (uint32_t row = 0; row < rows; row++, seen++) {
            const cell_t *cells = stats_table_row (s_sheet, row);
            snprintf (after, sizeof after, "map%03u", seen);
            ck_assert (bytes_equal (cells[CELL_maps_map].bytes, bytes_str (after)));
            ck_assert_uint_eq (cells[CELL_maps_entries].number, 3);
        }
        more = stats_table_has_more (s_sheet);
    }
    ck_assert_uint_eq (seen, 300);
    options.count = 3;
    ck_assert_uint_eq (s_report_page ("partitions", &options, "3"), 3);
    ck_assert (!stats_table_has_more (s_sheet));
    ck_assert_uint_eq (stats_table_row (s_sheet, 0)[CELL_partitions_partition].number, 4);
    s_report_page ("partitions", &options, NULL);
    ck_assert (stats_table_has_more (s_sheet));
}

//  ------------------------------------------------------------------------------------------------

TEST (a_key_in_use_is_hot)
{
    s_open (2, 7);
    for (int at = 0; at < 500; at++) {
        char key[16];
        snprintf (key, sizeof key, "k%d", at % 100);
        s_put ("m", key, "v");
        s_do (OP_GET, "m", "often");
        s_do (OP_GET, "n", "often");
        s_do (OP_GET, "n", "often");
    }

    ck_assert_uint_eq (s_report ("hot"), 100);

    const cell_t *first = stats_table_row (s_sheet, 0), *second = stats_table_row (s_sheet, 1);
    ck_assert (bytes_equal (first[CELL_hot_map].bytes, bytes_str ("n")));
    ck_assert (bytes_equal (first[CELL_hot_key].bytes, bytes_str ("often")));
    ck_assert_uint_eq (first[CELL_hot_per_s].number, 1000);
    ck_assert_uint_eq (first[CELL_hot_writes].number, 0);
    ck_assert (bytes_equal (second[CELL_hot_map].bytes, bytes_str ("m")));
    ck_assert_uint_eq (second[CELL_hot_per_s].number, 500);
    ck_assert (stats_table_has_more (s_sheet));
}

//  One record in 10 is looked at; what is told is about all of them.
TEST (samples_stand_for_all_records)
{
    op_stats_config_t op_stats = { .clock = s_clock, .sampling = 10 };
    storage_config_t config = rig_config (1, 7);
    config.op_stats = &op_stats;
    config.tracks_queues = true;
    ck_assert (rig_open_with (&s_rig, &config, NULL));
    for (int at = 0; at < 20000; at++)
        s_do (OP_GET, "m", "a");

    ck_assert_uint_eq (s_report ("hot"), 1);

    uint64_t told = stats_table_row (s_sheet, 0)[CELL_hot_per_s].number;
    ck_assert_uint_gt (told, 18000);
    ck_assert_uint_lt (told, 22000);
}

static void
s_assert_big (uint32_t row, const char *key, uint64_t bytes)
{
    const cell_t *cells = stats_table_row (s_sheet, row);
    ck_assert (bytes_equal (cells[CELL_big_key].bytes, bytes_str (key)));
    ck_assert_uint_eq (cells[CELL_big_bytes].number, bytes);
}

TEST (the_largest_entries_are_told_as_they_are_now)
{
    static char value[5001];
    s_open (2, 7);
    memset (value, 'x', 5000);
    s_put ("m", "huge", value);
    value[4000] = 0;
    s_put ("m", "large", value);
    s_put ("m", "gone", value);
    s_put ("m", "shrunk", value);
    s_put ("m", "small", "v");
    s_do (OP_DEL, "m", "gone");
    s_put ("m", "shrunk", "v");

    ck_assert_uint_eq (s_report ("big"), 4);

    s_assert_big (0, "huge", 5004);
    s_assert_big (1, "large", 4005);
    s_assert_big (2, "shrunk", 7);
    s_assert_big (3, "small", 6);
}

TEST (deleted_entries_do_not_keep_out_smaller_ones)
{
    static char value[5001];
    char key[16];
    s_open (1, 7);
    memset (value, 'x', 5000);
    s_put ("m", "small", "v");
    for (int at = 0; at < 2 * BIG_ENTRIES_ROOM; at++) {
        snprintf (key, sizeof key, "k%d", at % BIG_ENTRIES_ROOM);
        if (at < BIG_ENTRIES_ROOM)
            s_put ("m", key, value);
        else
            s_do (OP_DEL, "m", key);
    }
    rig_pass (&s_rig, 1000);
    value[4000] = 0;
    s_put ("m", "large", value);

    ck_assert_uint_gt (s_report ("big"), 0);

    s_assert_big (0, "large", 4005);
}

TEST_LOOP (a_collection_is_ranked_by_all_of_its_elements, 0, 2)
{
    static char value[5001];
    s_open (1, 7);
    memset (value, 'x', 5000);
    for (int at = 0; at < BIG_ENTRIES_ROOM; at++) {
        char key[16];
        snprintf (key, sizeof key, "k%d", at);
        s_put ("m", key, value);
    }
    for (int at = 0; at < 1000; at++)
        ck_assert_uint_eq (rig_command (&s_rig, "RPUSH jobs v*100").status, ZGRID_OK);
    if (_i == 1) { // The background scan finds it too
        storage_census (s_rig.storage[0])->big = (big_entries_t) { 0 };
        rig_pass (&s_rig, 100000);
    }

    ck_assert_uint_gt (s_report ("big"), 0);

    const cell_t *cells = stats_table_row (s_sheet, 0);
    ck_assert (bytes_is (cells[CELL_big_key].bytes, "jobs"));
    ck_assert_uint_gt (cells[CELL_big_bytes].number, 100000);
    ck_assert_uint_lt (cells[CELL_big_bytes].number, 110000);
}

//  Entries that no write of this actor has made are found by its walk, in time.
TEST (a_walk_finds_large_entries_that_were_missed)
{
    static char value[3001];
    s_open (1, 7);
    memset (value, 'x', 3000);
    for (int at = 0; at < 2000; at++) {
        char key[16];
        snprintf (key, sizeof key, "k%d", at);
        value[at % 100 == 0 ? 3000 - at : 10] = 0;
        s_put ("m", key, value);
        memset (value, 'x', 3000);
    }
    storage_census (s_rig.storage[0])->big = (big_entries_t) { 0 };
    ck_assert_uint_eq (s_report ("big"), 0);

    rig_pass (&s_rig, 100000);

    ck_assert_uint_ge (s_report ("big"), 20);
    s_assert_big (0, "k0", 3002);
    s_assert_big (1, "k100", 2904);
}

TEST (without_memory_statistics_are_refused_and_nothing_breaks)
{
    static const char *const words[] = { "operations", "latency", "maps", "partitions", "hot", "big" };
    bool good;
    const char *why;
    s_open (1, 7);
    op_stats_begin (storage_census (s_rig.storage[0]), bytes_str ("me"));
    s_put ("m", "a", "v");
    op_stats_answer (storage_census (s_rig.storage[0]));
    for (size_t at = 0; at < sizeof words / sizeof words[0]; at++) {
        stats_request_t report = s_ask (words[at], NULL, NULL, &good, &why);
        stats_table_t *table = stats_table_new (report.which, 0);
        mem_fail_at (1);
        bool told = storage_report (s_rig.storage[0], table, &report, s_rig.moment);
        mem_fail_at (0);
        ck_assert_msg (!told, "%s", words[at]);
        stats_table_destroy (&table);
    }
    ck_assert_uint_eq (s_report ("maps"), 1);
}

TEST (a_storage_without_a_census_tells_maps_and_partitions)
{
    rig_open (&s_rig, 1, 7);
    s_put ("m", "a", "v");

    ck_assert_uint_eq (s_report ("maps"), 1);
    ck_assert_uint_eq (s_report ("partitions"), 7);
    ck_assert_uint_eq (s_report ("operations"), 0);
    ck_assert_uint_eq (s_report ("latency"), 0);
    ck_assert_uint_eq (s_report ("hot"), 0);
    ck_assert_uint_eq (s_report ("big"), 0);
    ck_assert_uint_eq (s_report ("slow"), 0);
}

TEST (a_message_may_use_every_operation_repeatedly)
{
    s_open (1, 1);
    op_stats_t *stats = op_stats_new (&(op_stats_config_t) { .clock = s_clock, .sampling = 1 });
    op_stats_begin (stats, bytes_str (""));
    for (unsigned group = 0; group < 2; group++) {
        for (unsigned run = 0; run < 3 * OP_LIMIT; run++)
            op_stats_add (stats, &(op_stats_run_t) { .op = run % OP_LIMIT, .records = run / OP_LIMIT });
        op_stats_lap (stats);
    }
    uint8_t packed[OP_STATS_PACKED_MAX];
    op_stats_answer_later (stats, bytes_of (packed, op_stats_pack (stats, packed)));
    for (unsigned op = 0; op < OP_LIMIT; op++)
        ck_assert (op == OP_WITH || (stats->execute[op]->count == 6 && stats->answer[op]->count == 6));
    op_stats_destroy (&stats);
}
