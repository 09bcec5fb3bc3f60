//  check_mirror_plan: commands are repeated only on the version that they started from.
//  SPDX-License-Identifier: MPL-2.0
#include "cmd/transfer/copy/mirror_plan.h"
#include "cmd/transfer/copy/mirror_step.h"
#include "lib/test.h"
#include "protocol/wire.h"

#define TEXT(text) ((zgrid_bytes_t) { text, sizeof text - 1 })

static const hash_secret_t s_secret;

static void
s_add (mirror_plan_t *plan, int kind, uint64_t version, zgrid_bytes_t value)
{
    ck_assert (mirror_plan_add (plan, &(zgrid_change_t) { kind, TEXT ("key"), value, version, -1 }, 1));
}

static void
s_push (mirror_plan_t *plan, uint64_t previous, uint64_t version)
{
    buf_t note = BUF_INIT;
    wire_add_map (&note, 3);
    wire_add_text (&note, "type");
    wire_add_text (&note, "list");
    wire_add_named_uint (&note, "previous", previous);
    wire_add_text (&note, "commands");
    wire_add_array (&note, 1);
    wire_add_array (&note, 2);
    wire_add_text (&note, "RPUSH");
    wire_add_text (&note, "x");
    s_add (plan, ZGRID_CHANGE_ELEMENTS, version, (zgrid_bytes_t) { note.data, note.size });
    buf_clear (&note);
}

//  The target has the source's version 10 as its version 77.
static mirror_plan_t
s_plan (void)
{
    mirror_plan_t plan = { &s_secret, .bytes_max = 1 << 20 };
    mirror_plan_note_write (&plan, &(copy_entry_t) { .key = bytes_str ("key"), .version = 10 }, 77);
    return plan;
}

TEST (changes_that_the_copy_includes_are_skipped)
{
    mirror_plan_t plan = s_plan ();
    copy_entry_t entry;
    s_add (&plan, ZGRID_CHANGE_DELETE, 8, TEXT (""));
    s_push (&plan, 0, 10);
    ck_assert_uint_eq (plan.count, 0);
    s_push (&plan, 10, 11);
    s_push (&plan, 11, 11);
    ck_assert (mirror_plan_get (&plan, 0, &entry));
    ck_assert (entry.commands == 2 && entry.if_version == 77 && entry.version == 11);
    mirror_plan_clear (&plan);
}

TEST (a_gap_needs_a_read_unless_the_key_is_replaced)
{
    mirror_plan_t plan = s_plan ();
    copy_entry_t entry;
    s_push (&plan, 11, 12);
    ck_assert (!mirror_plan_get (&plan, 0, &entry));
    s_push (&plan, 0, 14);
    ck_assert (mirror_plan_get (&plan, 0, &entry) && entry.commands == 1 && entry.if_version == 0);
    s_add (&plan, ZGRID_CHANGE_COLLECTION, 15, TEXT ("list"));
    s_push (&plan, 15, 16);
    ck_assert (!mirror_plan_get (&plan, 0, &entry));
    s_add (&plan, ZGRID_CHANGE_PUT, 17, TEXT ("text"));
    ck_assert (mirror_plan_get (&plan, 0, &entry) && bytes_is (entry.value, "text"));
    ck_assert (!copy_entry_is_change (&entry));
    mirror_plan_clear (&plan);
}

TEST (a_copy_is_forgotten_after_a_failed_write)
{
    mirror_plan_t plan = s_plan ();
    copy_entry_t entry = { .key = bytes_str ("key") };
    mirror_plan_note_write (&plan, &entry, 0);
    s_push (&plan, 10, 11);
    ck_assert (!mirror_plan_get (&plan, 0, &entry));
    mirror_plan_clear (&plan);
}

TEST (changes_after_a_read_are_chained_to_it)
{
    mirror_plan_t plan = { &s_secret, .bytes_max = 1 << 20 };
    copy_entry_t entry = { .key = bytes_str ("key"), .present = true, .type = COPY_LIST, .version = 20 };
    ck_assert (mirror_plan_add_read (&plan, &entry));
    s_add (&plan, ZGRID_CHANGE_COLLECTION, 15, TEXT ("list"));
    s_push (&plan, 15, 20);
    ck_assert (mirror_plan_get (&plan, 0, &entry) && entry.if_version == MIRROR_CHAINED
               && entry.commands == 0);
    s_push (&plan, 20, 21);
    ck_assert (mirror_plan_get (&plan, 0, &entry) && entry.if_version == MIRROR_CHAINED
               && entry.commands == 1);
    s_add (&plan, ZGRID_CHANGE_COLLECTION, 22, TEXT ("list"));
    ck_assert (!mirror_plan_get (&plan, 0, &entry));
    mirror_plan_clear (&plan);
}

TEST (a_key_that_a_read_has_not_found_is_deleted)
{
    mirror_plan_t plan = { &s_secret, .bytes_max = 1 << 20 };
    copy_entry_t entry = { .key = bytes_str ("key"), .version = 15 };
    ck_assert (mirror_plan_add_read (&plan, &entry));
    s_add (&plan, ZGRID_CHANGE_COLLECTION, 15, TEXT ("list"));
    ck_assert (mirror_plan_get (&plan, 0, &entry) && !entry.present);
    s_push (&plan, 15, 16);
    ck_assert (!mirror_plan_get (&plan, 0, &entry));
    mirror_plan_clear (&plan);
}
