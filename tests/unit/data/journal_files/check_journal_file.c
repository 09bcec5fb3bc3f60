//  journal_file: what is written is read again, and nothing else is.
//  SPDX-License-Identifier: MPL-2.0
#include "data/journal_files/journal_file.h"
#include "lib/test.h"

static const journal_head_t s_head = { .kind = JOURNAL_FOLDER,
                                       .version = JOURNAL_VERSION,
                                       .folder = 0x123456789abcdef0,
                                       .cluster = 7,
                                       .number = 9,
                                       .node = 11,
                                       .wall = 1700000000000 };

TEST (a_head_says_what_a_file_is)
{
    uint8_t file[JOURNAL_HEAD];
    journal_head_t read;
    journal_head_encode (&s_head, file);
    ck_assert_int_eq (memcmp (file, "ZGRIDSTO\1\0\11\0\0\0\0\0", 16), 0);
    ck_assert_int_eq (journal_head_decode (&read, JOURNAL_FOLDER, bytes_of (file, sizeof file)),
                      JOURNAL_SOUND);
    ck_assert_uint_eq (read.folder, s_head.folder);
    ck_assert_uint_eq (read.cluster, 7);
    ck_assert_uint_eq (read.number, 9);
    ck_assert_uint_eq (read.node, 11);
    ck_assert_uint_eq (read.wall, s_head.wall);
    ck_assert_int_eq (journal_head_decode (&read, JOURNAL_LOG, bytes_of (file, sizeof file)),
                      JOURNAL_FOREIGN);
    ck_assert_int_eq (journal_head_decode (&read, JOURNAL_LOG, bytes_str ("another file")), JOURNAL_FOREIGN);
    ck_assert_int_eq (journal_head_decode (&read, JOURNAL_LOG, bytes_of (NULL, 0)), JOURNAL_DAMAGED);
}

TEST (a_later_version_is_told)
{
    uint8_t file[JOURNAL_HEAD];
    journal_head_t later = s_head, read;
    later.version = JOURNAL_VERSION + 2;
    journal_head_encode (&later, file);
    ck_assert_int_eq (journal_head_decode (&read, JOURNAL_FOLDER, bytes_of (file, sizeof file)),
                      JOURNAL_LATER);
    ck_assert_uint_eq (read.version, JOURNAL_VERSION + 2);
}

//  Cut at each byte, and with each byte changed.
static void
s_check_damage (bytes_t file, bool (*sound) (bytes_t file))
{
    buf_t copy = BUF_INIT;
    buf_add (&copy, file.data, file.size);
    ck_assert (sound (buf_bytes (&copy)));
    for (size_t at = 0; at < file.size; at++) {
        ck_assert (!sound (bytes_of (copy.data, at)));
        copy.data[at] ^= 0x10;
        ck_assert (!sound (buf_bytes (&copy)));
        copy.data[at] ^= 0x10;
    }
    buf_clear (&copy);
}

static bool
s_folder_is_sound (bytes_t file)
{
    journal_folder_t read;
    return journal_folder_decode (&read, file) == JOURNAL_SOUND;
}

static bool
s_register_is_sound (bytes_t file)
{
    journal_register_t read;
    return journal_register_decode (&read, file) == JOURNAL_SOUND;
}

TEST (a_folder_is_known_again)
{
    uint8_t file[JOURNAL_FOLDER_SIZE];
    journal_folder_t folder = { .head = s_head, .starts = 3, .inode = 4711, .machine = "0123456789abcde" },
                     read;
    journal_folder_encode (&folder, file);
    ck_assert_int_eq (journal_folder_decode (&read, bytes_of (file, sizeof file)), JOURNAL_SOUND);
    ck_assert_uint_eq (read.starts, 3);
    ck_assert_uint_eq (read.inode, 4711);
    ck_assert_int_eq (memcmp (read.machine, folder.machine, JOURNAL_MACHINE), 0);
    s_check_damage (bytes_of (file, sizeof file), s_folder_is_sound);
}

TEST_LOOP (a_register_holds_a_view, 0, JOURNAL_VERSION)
{
    buf_t file = BUF_INIT;
    journal_register_t kept = { .head = s_head,
                                .promised = { 1, 2 },
                                .accepted = { 3, 4 },
                                .accepted_version = 5,
                                .committed = true },
                       read;
    kept.head.kind = JOURNAL_REGISTER;
    kept.head.version = (uint16_t) (_i + 1);
    kept.view = bytes_str ("any view");
    journal_register_encode (&kept, &file);
    s_check_damage (buf_bytes (&file), s_register_is_sound);
    buf_add (&file, "rest of a longer one", 20);
    ck_assert_int_eq (journal_register_decode (&read, buf_bytes (&file)), JOURNAL_SOUND);
    ck_assert (bytes_equal (read.view, kept.view));
    ck_assert_uint_eq (read.promised[1], 2);
    ck_assert_uint_eq (read.accepted[0], 3);
    ck_assert_uint_eq (read.accepted_version, _i ? 5 : 0); // Nodes alone have no vote
    ck_assert (read.committed == (_i > 0) && !read.voted);
    buf_clear (&file);
}
