//  check_intent_reference: which values of a log entry travel as references, and how a backup finds them.
//  SPDX-License-Identifier: MPL-2.0
#include "base/hash.h"
#include "data/partition/intent.h"
#include "data/partition/intent_reference.h"
#include "data/partition/log_entry.h"
#include "lib/test.h"

static uint8_t s_values[2][INTENT_REFERENCE_MIN] = { { 1 }, { 2 } };

static bytes_t
s_value (int index)
{
    return bytes_of (s_values[index], INTENT_REFERENCE_MIN);
}

static void
s_add_put (buf_t *entry, bytes_t map, const char *key, bytes_t value, uint8_t cause)
{
    size_t at = entry->size;
    log_entry_change (entry, CHANGE_PUT, map, bytes_str (key), value, bytes_of (nullptr, 0), 0);
    log_entry_cause (entry, at, cause);
}

TEST_CASE ("references");

TEST_LOOP (only_the_large_puts_that_follow_an_intent_are_found, 0, 2)
{
    const bytes_t map = bytes_str ("map");
    buf_t entry = BUF_INIT;
    size_t begin = log_entry_begin (&entry);
    s_add_put (&entry, _i ? intent_map () : map, "intent", bytes_str ("decision"), OP_PUT);
    s_add_put (&entry, map, "small", bytes_of (s_values[0], INTENT_REFERENCE_MIN - 1), OP_PUT);
    s_add_put (&entry, map, "computed", s_value (0), OP_APPEND);
    s_add_put (&entry, map, "large", s_value (1), OP_PUT | LOG_CAUSE_TTL);
    log_entry_end (&entry, begin);
    size_t offset = entry.size - INTENT_REFERENCE_MIN;
    intent_reference_t found;
    ck_assert (!intent_reference_find (buf_bytes (&entry), 0, offset, &found));
    ck_assert (!intent_reference_find (buf_bytes (&entry), offset + 1, INTENT_REFERENCE_MIN - 1, &found));
    ck_assert (intent_reference_find (buf_bytes (&entry), 0, entry.size, &found) == _i);
    if (_i) {
        ck_assert (bytes_is (found.intent, "intent") && bytes_is (found.key, "large"));
        ck_assert (found.offset == offset && found.size == INTENT_REFERENCE_MIN);
    }
    buf_clear (&entry);
}

TEST (a_value_needs_the_right_key_size_and_checksum)
{
    const bytes_t key = bytes_str ("key");
    buf_t records = BUF_INIT, intent = BUF_INIT;
    for (int at = 0; at < 2; at++) {
        const value_t value = value_bytes (s_value (at));
        wire_request (&records, 1, OP_PUT, bytes_str ("map"), &key, &value, nullptr);
    }
    intent_write (&intent, &(intent_t) { .records = { 2, buf_bytes (&records) } });
    const bytes_t encoded = buf_bytes (&intent);
    intent_reference_t reference = { .key = key, .size = INTENT_REFERENCE_MIN };
    uint64_t checksum = hash_bytes (s_value (1));
    ck_assert (bytes_equal (intent_reference_resolve (&reference, checksum, encoded), s_value (1)));
    ck_assert_uint_eq (intent_reference_resolve (&reference, checksum + 1, encoded).size, 0);
    ck_assert_uint_eq (intent_reference_resolve (&reference, checksum, bytes_str ("no intent")).size, 0);
    reference.size--;
    ck_assert_uint_eq (intent_reference_resolve (&reference, checksum, encoded).size, 0);
    reference = (intent_reference_t) { .key = bytes_str ("other"), .size = INTENT_REFERENCE_MIN };
    ck_assert_uint_eq (intent_reference_resolve (&reference, checksum, encoded).size, 0);
    buf_clear (&records);
    buf_clear (&intent);
}
