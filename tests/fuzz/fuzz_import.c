//  fuzz_import: the parsers of `zgrid import`. A Redis server loads an RDB file, so the tool reads
//  only the file's first and last bytes, and then that server's replies. The input is read as an RDB file, as
//  the text of INFO, as an Olric entry, and as the replies that describe collections.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>

#include "cmd/transfer/copy/source_checks.h"
#include "cmd/transfer/copy/source_format.h"
#include "copied_entry.h"
#include "fuzz.h"

typedef struct {
    mp_reader_t replies;
    uint64_t version, unanswered;
    copy_error_t error;
} server_t;

static void
s_read_rdb (bytes_t file)
{
    const size_t size = SOURCE_RDB_MARK_BYTES;
    if (file.size < size)
        return;
    source_rdb_kind_t kind = source_rdb_kind (bytes_of (file.data, size),
                                              bytes_after (file, file.size - size));
    bytes_t version = bytes_of (file.data, size);
    uint64_t number = 0;
    bool is_rdb = (bytes_strip_prefix (&version, "REDIS") || bytes_strip_prefix (&version, "VALKEY"))
                  && copy_number_parse (version, &number);
    assert (is_rdb == (kind != SOURCE_RDB_OTHER_FORMAT));
    assert (kind != SOURCE_RDB_COMPLETE || file.data[file.size - (number < 5 ? 1 : size)] == 0xff);
}

static void
s_read_info (bytes_t info)
{
    source_database_t database;
    source_role_t role = { .is_known = false };
    bytes_t name, rest = info;
    uint64_t calls;
    while (source_info_next_database (&rest, &database))
        assert (database.has_ttls || database.keys_with_ttl == 0);
    for (rest = info; source_info_next_command (&rest, &name, &calls);)
        assert (calls > 0 && source_command_support (name) <= SOURCE_COMMAND_LACKING);
    if (!source_role_update (&role, info))
        assert (source_role_is_same (&role, info));
    (void) source_keeps_expired_keys (info);
    const char *advice = NULL;
    int status = source_error_status (info, &advice);
    assert (status != ZGRID_OK && advice);
}

static void
s_read_olric_entry (bytes_t reply)
{
    bytes_t value;
    uint64_t expires_at;
    if (source_olric_entry (reply, &value, &expires_at))
        assert (value.data > reply.data && value.data + value.size == reply.data + reply.size);
}

static void
s_send (void *arg, bytes_t key, const bytes_t *words, uint32_t count)
{
    server_t *server = arg;
    server->unanswered++;
}

//  Each reply is one MessagePack value. Nil and the booleans stand for errors, and a float for a new version.
static bool
s_receive (void *arg, const char *command, copy_reply_t *reply)
{
    server_t *server = arg;
    mp_token_t token;
    assert (server->unanswered > 0); // The tool would wait until its timeout
    server->unanswered--;
    do {
        *reply = (copy_reply_t) { .status = ZGRID_OK, .version = server->version };
        if (!mp_raw (&server->replies, &reply->value))
            return copy_fail (&server->error, ZGRID_UNAVAILABLE, "the connection was closed");
        mp_reader_t reader = mp_of (reply->value);
        mp_next (&reader, &token);
        server->version += token.kind == MP_REAL;
    } while (token.kind == MP_REAL);
    if (token.kind == MP_NIL || token.kind == MP_BOOL)
        reply->status = token.kind == MP_NIL ? ZGRID_NOTFOUND
                        : token.integer      ? ZGRID_TOOBIG
                                             : ZGRID_CURSOR_EXPIRED;
    else if (token.kind == MP_BYTES)
        reply->value = token.bytes;
    else if (token.kind == MP_INT)
        reply->integer = token.integer;
    return true;
}

static void
s_read_collections (uint8_t choice, bytes_t replies)
{
    server_t server = { .replies = mp_of (replies) };
    copy_connection_t connection = { s_send, s_receive, &server, .reads_whole = choice & 1 };
    copy_read_options_t options = { .finds_queues = choice & 2,
                                    .accepts_changed = choice & 4,
                                    .element_max = choice & 8 };
    copy_batch_t keys = { .count = 0 };
    copy_batch_add (&keys, &(copy_entry_t) { .key = bytes_str ("a") });
    if (choice & 16)
        copy_batch_add (&keys, &(copy_entry_t) { .key = bytes_str ("b") });
    bool is_read = copy_read_collections (&connection, &keys, &options, copied_entry_check, NULL,
                                          &server.error);
    assert (is_read ? server.unanswered == 0 : server.error.status != ZGRID_OK);
    copy_batch_clear (&keys);
}

int
LLVMFuzzerTestOneInput (const uint8_t *data, size_t size)
{
    s_read_rdb (bytes_of (data, size));
    s_read_info (bytes_of (data, size));
    s_read_olric_entry (bytes_of (data, size));
    if (size)
        s_read_collections (data[0], bytes_of (data + 1, size - 1));
    return 0;
}
