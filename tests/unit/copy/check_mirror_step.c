//  check_mirror_step: steps survive their encoding, and long changes become chains.
//  SPDX-License-Identifier: MPL-2.0
#include "cmd/transfer/copy/mirror_step.h"
#include "lib/test.h"
#include "protocol/wire.h"

TEST (a_step_is_read_back_unless_it_is_truncated)
{
    const mirror_step_t page = { .entry = { bytes_str ("key"), bytes_str ("value"), .present = true,
                                            .expires_at = 99, .type = COPY_LIST, .is_queue = true,
                                            .version = 7, .more = true } };
    buf_t steps = BUF_INIT;
    mirror_step_t step;
    mirror_step_add (&steps, &page);
    for (size_t size = 0; size < steps.size; size++)
        ck_assert (!mirror_step_next (&(bytes_t) { steps.data, size }, &step));
    bytes_t rest = buf_bytes (&steps);
    ck_assert (mirror_step_next (&rest, &step) && rest.size == 0 && !step.is_lease);
    const copy_entry_t *entry = &step.entry;
    ck_assert (bytes_is (entry->key, "key") && bytes_is (entry->value, "value") && entry->type == COPY_LIST);
    ck_assert (entry->present && entry->is_queue && entry->more && !entry->continued);
    ck_assert (entry->expires_at == 99 && entry->version == 7);
    buf_clear (&steps);
}

TEST_LOOP (a_long_change_becomes_a_chain, 0, 2)
{
    const uint32_t total = 2 * MIRROR_STEP_COMMANDS + 1, expected = _i ? 10 : MIRROR_STEP_COMMANDS;
    buf_t commands = BUF_INIT, steps = BUF_INIT, joined = BUF_INIT;
    for (uint32_t at = 0; at < total; at++) {
        wire_add_array (&commands, 1);
        wire_add_text (&commands, at % 3 ? "LPOP" : "RPOP");
    }
    const copy_entry_t change = { bytes_str ("key"), buf_bytes (&commands), .present = true,
                                  .type = COPY_LIST, .commands = total,     .if_version = 77 };
    mirror_step_add_split (&steps, &change, _i ? commands.size / total * expected : UINT64_MAX);
    mirror_step_t step;
    for (bytes_t rest = buf_bytes (&steps); mirror_step_next (&rest, &step);) {
        ck_assert_uint_eq (step.entry.if_version, joined.size ? MIRROR_CHAINED : 77);
        ck_assert_uint_eq (step.entry.commands, rest.size ? expected : 1);
        buf_add (&joined, step.entry.value.data, step.entry.value.size);
    }
    ck_assert (bytes_equal (buf_bytes (&joined), buf_bytes (&commands)));
    buf_clear (&commands);
    buf_clear (&steps);
    buf_clear (&joined);
}
