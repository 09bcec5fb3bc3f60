//  source_format: see source_format.h.
//  SPDX-License-Identifier: MPL-2.0
#include "source_format.h"

#include <zgrid_error.h>

#include "base/text/text.h"
#include "redis/protocol/resp_error.h"

bytes_t
source_info_field (bytes_t info, const char *name)
{
    while (info.size) {
        bytes_t line = bytes_cut (&info, '\n');
        if (bytes_strip_prefix (&line, name) && bytes_strip_prefix (&line, ":"))
            return text_trim (line);
    }
    return bytes_str ("");
}

//  Removes a label and the decimal number that follows it.
static bool
s_take_number (bytes_t *text, const char *label, uint64_t *number)
{
    if (!bytes_strip_prefix (text, label) || !text->size || !text_is_digit (*text->data))
        return false;
    for (*number = 0; text->size && text_is_digit (*text->data); *text = bytes_after (*text, 1))
        *number = *number * 10 + (uint64_t) (*text->data - '0');
    return true;
}

uint64_t
source_info_number (bytes_t info, const char *name)
{
    bytes_t text = source_info_field (info, name);
    uint64_t number;
    return s_take_number (&text, "", &number) ? number : 0;
}

bool
source_info_next_command (bytes_t *info, bytes_t *name, uint64_t *calls)
{
    while (info->size) {
        bytes_t line = bytes_cut (info, '\n');
        if (!bytes_strip_prefix (&line, "cmdstat_"))
            continue;
        *name = bytes_cut (&line, ':');
        if (s_take_number (&line, "calls=", calls) && *calls > 0)
            return true;
    }
    return false;
}

bool
source_info_next_database (bytes_t *info, source_database_t *database)
{
    while (info->size) {
        bytes_t line = bytes_cut (info, '\n');
        uint64_t number, keys;
        if (s_take_number (&line, "db", &number) && number <= UINT32_MAX
            && s_take_number (&line, ":keys=", &keys)) {
            *database = (source_database_t) { (uint32_t) number, keys, true, keys, 0 };
            while (line.size) {
                bytes_t field = bytes_cut (&line, ',');
                if (s_take_number (&field, "expires=", &database->keys_with_ttl))
                    database->has_ttls = database->keys_with_ttl > 0;
                else if (s_take_number (&field, "subexpiry=", &number)
                         || s_take_number (&field, "keys_with_volatile_items=", &number))
                    database->hashes_with_field_ttls = number;
            }
            return true;
        }
    }
    return false;
}

int
source_error_status (bytes_t reply, const char **advice)
{
    static const char resharding[] = "the cluster is resharding or failing over; try again when it is stable";
    static const char busy[] = "the server cannot serve reads yet; try again when it can";
    static const struct {
        resp_error_t error;
        int status;
        const char *advice;
    } errors[] = {
        { RESP_ERROR_NOAUTH, ZGRID_DENIED,
          "it requires a password; put one in the URL, as in //USER:PASSWORD@HOST or //:PASSWORD@HOST, "
          "or set ZGRID_IMPORT_PASSWORD" },
        { RESP_ERROR_NOPERM, ZGRID_DENIED,
          "the user lacks a permission; grant it ~* +@read +@connection +info +cluster|slots, and for "
          "--follow also &__redis__:invalidate +subscribe" },
        { RESP_ERROR_DENIED, ZGRID_DENIED,
          "it is in protected mode; set a password, or run the import on its host" },
        { RESP_ERROR_MOVED, ZGRID_UNAVAILABLE, resharding },
        { RESP_ERROR_ASK, ZGRID_UNAVAILABLE, resharding },
        { RESP_ERROR_TRYAGAIN, ZGRID_UNAVAILABLE, resharding },
        { RESP_ERROR_CLUSTERDOWN, ZGRID_UNAVAILABLE, resharding },
        { RESP_ERROR_LOADING, ZGRID_UNAVAILABLE, busy },
        { RESP_ERROR_BUSY, ZGRID_UNAVAILABLE, busy },
        { RESP_ERROR_MASTERDOWN, ZGRID_UNAVAILABLE, busy },
        { RESP_ERROR_TOO_MANY_CLIENTS, ZGRID_UNAVAILABLE, busy },
        { RESP_ERROR_BAD_DATABASE, ZGRID_MALFORMED, "check the database number in the URL" },
        { RESP_ERROR_UNKNOWN_COMMAND, ZGRID_BADOP,
          "the server lacks this command; use redis:// for Redis and Valkey (--follow needs Redis 6 or "
          "later), and olric:// for Olric 0.5 or later" },
    };
    const resp_error_t error = resp_error_of (reply);
    for (size_t at = 0; at < sizeof errors / sizeof *errors; at++)
        if (errors[at].error == error) {
            *advice = errors[at].advice;
            return errors[at].status;
        }
    *advice = "check the server's log, and try again";
    return ZGRID_UNAVAILABLE;
}

static uint64_t
s_big_endian (const uint8_t *data, size_t size)
{
    uint64_t number = 0;
    while (size--)
        number = number << 8 | *data++;
    return number;
}

//  The entry is the key's size (1 byte), the key, the times of expiry, last write and last access (8 bytes
//  each), the value's size (4 bytes), and the value.
bool
source_olric_entry (bytes_t reply, bytes_t *value, uint64_t *expires_at)
{
    uint8_t key_size, header[28];
    if (!bytes_take (&reply, &key_size, 1) || reply.size < key_size)
        return false;
    *value = bytes_after (reply, key_size);
    if (!bytes_take (value, header, sizeof header))
        return false;
    *expires_at = s_big_endian (header, 8);
    return s_big_endian (header + 24, 4) == value->size;
}

uint64_t
source_olric_next_cursor (uint64_t sent, uint64_t returned, uint64_t table_size)
{
    bool has_jumped = table_size && returned % table_size == 0
                      && returned / table_size > sent / table_size + 1;
    return has_jumped ? returned - table_size : returned;
}

//  From version 5 on, the end marker is followed by a checksum of 8 bytes.
source_rdb_kind_t
source_rdb_kind (bytes_t head, bytes_t tail)
{
    uint64_t version;
    if (head.size != SOURCE_RDB_MARK_BYTES || tail.size != SOURCE_RDB_MARK_BYTES
        || !(s_take_number (&head, "REDIS", &version) || s_take_number (&head, "VALKEY", &version))
        || head.size)
        return SOURCE_RDB_OTHER_FORMAT;
    return tail.data[version < 5 ? tail.size - 1 : 0] == 0xff ? SOURCE_RDB_COMPLETE : SOURCE_RDB_BAD_END;
}
