//  check_mirror_status: a mirror's lag and its metrics.
//  SPDX-License-Identifier: MPL-2.0
#include "cmd/transfer/copy/mirror_status.h"
#include "lib/test.h"

TEST (lag_grows_while_the_mirror_is_behind_or_the_source_is_silent)
{
    mirror_status_t status = { .complete_at = 1000 };
    ck_assert_uint_eq (mirror_status_lag (&status, 999), 0);
    ck_assert_uint_eq (mirror_status_lag (&status, 1250), 250);
    status.idle = true;
    ck_assert_uint_eq (mirror_status_lag (&status, 1000 + MIRROR_SILENCE_MS), 0);
    ck_assert_uint_eq (mirror_status_lag (&status, 1001 + MIRROR_SILENCE_MS), MIRROR_SILENCE_MS + 1);
}

TEST (a_quiet_period_does_not_count_as_lag_but_an_outage_does)
{
    mirror_status_t quiet = { .complete_at = 1000, .idle = true }, cut_off = quiet;
    mirror_status_set_busy (&quiet, 1900);
    ck_assert_uint_eq (mirror_status_lag (&quiet, 1950), 50);
    mirror_status_set_busy (&cut_off, 9000);
    ck_assert_uint_eq (mirror_status_lag (&cut_off, 9050), 8050);
}

static uint64_t
s_audit (mirror_audit_t *audit, mirror_status_t *status, uint64_t target, uint64_t source, uint64_t changes)
{
    mirror_audit_advance (audit, status, target, 0);
    mirror_audit_advance (audit, status, source, 0);
    status->changes += changes;
    mirror_audit_advance (audit, status, 0, 0);
    return status->missing;
}

TEST (keys_that_the_target_has_lost_count_as_lag)
{
    mirror_status_t status = { .complete_at = 1000 };
    mirror_audit_t audit = { 0 };
    ck_assert_uint_eq (s_audit (&audit, &status, 90, 100, 0), 0);
    ck_assert_uint_eq (s_audit (&audit, &status, 90, 105, 5), 10);
    mirror_status_set_idle (&status, 2000);
    ck_assert_uint_eq (mirror_status_lag (&status, 2000), 1000);
    ck_assert_uint_eq (s_audit (&audit, &status, 105, 105, 0), 0);
    mirror_status_set_idle (&status, 3000);
    ck_assert_uint_eq (mirror_status_lag (&status, 3000), 0);
}

TEST (keys_that_are_still_on_their_way_are_not_missing)
{
    mirror_status_t status = { 0 };
    mirror_audit_t audit = { 0 };
    ck_assert_uint_eq (s_audit (&audit, &status, 0, 50, 50), 0);
    ck_assert_uint_eq (s_audit (&audit, &status, 50, 100, 0), 0);
    ck_assert_uint_eq (s_audit (&audit, &status, 100, 150, 50), 0);
    ck_assert_uint_eq (s_audit (&audit, &status, 150, 20, 0), 0);
}

TEST (metrics_have_a_sample_for_each_map)
{
    const mirror_status_t maps[] = { { .map = "users", .complete_at = 950, .changes = 7 },
                                     { .map = "a\"b\\c\n", .in_snapshot = true } };
    buf_t out = BUF_INIT;
    mirror_status_write_metrics (maps, 2, 2000, &out);
    buf_add (&out, "", 1);
    const char *text = (const char *) out.data;
    ck_assert_ptr_nonnull (strstr (text, "# TYPE zgrid_mirror_lag_seconds gauge\n"
                                         "zgrid_mirror_lag_seconds{map=\"users\"} 1.050\n"
                                         "zgrid_mirror_lag_seconds{map=\"a\\\"b\\\\c\\n\"} 2.000\n"));
    ck_assert_ptr_nonnull (strstr (text, "zgrid_mirror_changes_total{map=\"users\"} 7\n"));
    buf_clear (&out);
}
