//  check_resp_dump: the commands for collections that arrive in pages. check_redis_migration.py sends whole
//  dumps to a real server.
//  SPDX-License-Identifier: MPL-2.0
#include "cmd/transfer/copy/resp_dump.h"
#include "lib/test.h"

#define DEL "*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n"
#define RPUSH "*3\r\n$5\r\nRPUSH\r\n$1\r\nk\r\n$1\r\na\r\n"

static void
s_expect (copy_entry_t page, const char *commands)
{
    resp_dump_t dump = { .out = BUF_INIT };
    page.key = bytes_str ("k");
    page.type = COPY_LIST;
    page.value = bytes_str ("\x91\xc4\x01\x61");
    page.expires_at = 15;
    resp_dump_add (&dump, &page, 10, 1000);
    ck_assert (bytes_is (buf_bytes (&dump.out), commands));
    buf_clear (&dump.out);
}

TEST (the_first_page_replaces_the_key_and_the_last_sets_its_expiry)
{
    s_expect ((copy_entry_t) { .present = true, .more = true }, DEL RPUSH);
    s_expect ((copy_entry_t) { .present = true, .continued = true, .more = true }, RPUSH);
    s_expect ((copy_entry_t) { .present = true, .continued = true },
              RPUSH "*3\r\n$9\r\nPEXPIREAT\r\n$1\r\nk\r\n$4\r\n1005\r\n");
}

TEST (a_withdrawn_collection_is_deleted)
{
    s_expect ((copy_entry_t) { .continued = true }, DEL);
    s_expect ((copy_entry_t) { .present = false }, "");
}
