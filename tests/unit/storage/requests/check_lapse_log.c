//  check_lapse_log: which lapses are forgotten.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "lib/test.h"
#include "protocol/security/users.h"
#include "storage/requests/lapse_log.h"

TEST_CASE ("lapse_log", .timeout = TEST_TIMEOUT);

TEST (expiring_locks_replace_older_ones_but_no_kept_entry)
{
    static storage_t storage;
    lapse_log_add (&storage, &(holding_t) { .is_kept = true }, LAPSE_FLUSHED, 0);
    for (uint64_t second = 1; second <= 1000; second++)
        lapse_log_add (&storage, &(holding_t) { .is_kept = false }, LAPSE_NOT_RENEWED, second * 1000);
    stats_table_t *table = stats_table_new (TABLE_lapses, 0);
    ck_assert (lapse_log_report (&storage, &user_member, table));
    ck_assert_uint_eq (stats_table_settle (table), LAPSE_LOG_ROOM + 1);
    ck_assert_uint_eq (stats_table_row (table, 0)[CELL_lapses_at].number, 1000);
    ck_assert (bytes_is (stats_table_row (table, LAPSE_LOG_ROOM)[CELL_lapses_cause].bytes, "flushed"));
    stats_table_destroy (&table);
    mem_free (storage.lapses);
}
