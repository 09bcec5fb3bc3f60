//  source_field_ttls: finds the hashes whose fields have TTLs. Redis counts them, but can name them
//  only through HPTTL, which needs the names of the fields.
//  SPDX-License-Identifier: MPL-2.0
#include "redis/protocol/resp_error.h"
#include "source.h"

#define PAGE_KEYS "200"
#define PAGE_FIELDS "200"

typedef struct {
    source_t *source;
    source_node_t *node;
    source_key_fn *found;
    void *arg;
    uint64_t left; // Hashes that have not been found yet
    //  The value of an entry is the cursor of its hash.
    copy_batch_t unfinished, asked;
} s_search_t;

static bool
s_add (s_search_t *self, copy_batch_t *batch, const copy_entry_t *entry)
{
    return copy_batch_add (batch, entry) || copy_out_of_memory (self->source->config.error);
}

//  Reads the start of a reply. A key that is no longer a hash gives an empty array.
static bool
s_receive_array (resp_client_t *client, const char *command, int64_t *count)
{
    resp_token_t token;
    if (!resp_client_next (client, &token))
        return false;
    *count = token.type == TOKEN_ARRAY ? token.number : 0;
    return token.type == TOKEN_ARRAY
           || (token.type == TOKEN_ERROR && resp_error_of (token.text) == RESP_ERROR_WRONGTYPE)
           || resp_client_reject (client, command, &token);
}

//  Reads a reply to HSCAN, and passes its fields on to HPTTL.
static bool
s_ask_for_ttls (s_search_t *self, bytes_t key)
{
    resp_client_t *client = self->node->client;
    resp_writer_t writer = resp_client_writer (client);
    resp_token_t token;
    int64_t count;
    char cursor[32], fields[24];
    if (!s_receive_array (client, "HSCAN", &count))
        return false;
    if (count == 0)
        return true;
    if (!resp_client_expect (client, TOKEN_STRING, "HSCAN", &token))
        return false;
    snprintf (cursor, sizeof cursor, "%.*s", (int) token.text.size, (const char *) token.text.data);
    if (!s_receive_array (client, "HSCAN", &count)
        || !s_add (self, &self->asked,
                   &(copy_entry_t) { .key = key, .value = bytes_str (cursor), .present = true }))
        return false;
    //  HPTTL needs at least one field, and a page can be empty.
    snprintf (fields, sizeof fields, "%lld", (long long) count + 1);
    resp_write_array (writer, 5 + (uint64_t) count);
    resp_write_text (writer, "HPTTL");
    resp_write_bulk (writer, key);
    resp_write_text (writer, "FIELDS");
    resp_write_text (writer, fields);
    resp_write_text (writer, "");
    for (; count > 0; count--) {
        if (!resp_client_expect (client, TOKEN_STRING, "HSCAN", &token))
            return false;
        resp_write_bulk (writer, token.text);
    }
    return true;
}

static bool
s_receive_ttls (s_search_t *self, const copy_entry_t *hash)
{
    resp_client_t *client = self->node->client;
    bool has_ttl = false;
    int64_t count;
    if (!s_receive_array (client, "HPTTL", &count))
        return false;
    for (resp_token_t token; count > 0; count--) {
        if (!resp_client_expect (client, TOKEN_INTEGER, "HPTTL", &token))
            return false;
        has_ttl |= token.number >= 0;
    }
    if (has_ttl) {
        self->found (self->arg, hash->key);
        self->left -= self->left > 0;
    }
    return has_ttl || bytes_is (hash->value, "0") || s_add (self, &self->unfinished, hash);
}

//  Examines one page of each unfinished hash.
static bool
s_examine_pages (s_search_t *self)
{
    resp_writer_t writer = resp_client_writer (self->node->client);
    for (uint32_t at = 0; at < self->unfinished.count; at++) {
        copy_entry_t hash = copy_batch_get (&self->unfinished, at);
        resp_write_array (writer, 6);
        resp_write_text (writer, "HSCAN");
        resp_write_bulk (writer, hash.key);
        resp_write_bulk (writer, hash.value);
        resp_write_text (writer, "COUNT");
        resp_write_text (writer, PAGE_FIELDS);
        resp_write_text (writer, "NOVALUES");
    }
    copy_batch_reset (&self->asked);
    for (uint32_t at = 0; at < self->unfinished.count; at++)
        if (!s_ask_for_ttls (self, copy_batch_get (&self->unfinished, at).key))
            return false;
    copy_batch_reset (&self->unfinished);
    for (uint32_t at = 0; at < self->asked.count; at++) {
        copy_entry_t hash = copy_batch_get (&self->asked, at);
        if (!s_receive_ttls (self, &hash))
            return false;
    }
    return source_keep_alive (self->source, NULL);
}

static bool
s_search_node (s_search_t *self)
{
    resp_client_t *client = self->node->client;
    source_page_t page = SOURCE_PAGE_INIT;
    bool good = true;
    while (good && !page.last && self->left) {
        resp_client_command (client, "SCAN", page.cursor, "COUNT", PAGE_KEYS, "TYPE", "hash");
        good = source_read_page (self->source, client, "SCAN", &page)
               && source_keep_alive (self->source, NULL);
        for (uint32_t at = 0; good && at < page.keys.count; at++)
            good = s_add (self, &self->unfinished,
                          &(copy_entry_t) { .key = copy_batch_get (&page.keys, at).key,
                                            .value = bytes_str ("0"),
                                            .present = true });
        while (good && self->unfinished.count)
            good = s_examine_pages (self);
    }
    copy_batch_clear (&page.keys);
    return good;
}

bool
source_find_field_ttls (source_t *source, const source_keyspace_t *keyspace, source_key_fn *found, void *arg)
{
    s_search_t self = {
        .source = source, .found = found, .arg = arg, .left = keyspace->census.hashes_with_field_ttls
    };
    bool good = true;
    for (uint32_t at = 0; good && self.left && at < source->node_count; at++) {
        self.node = &source->nodes[at];
        good = !self.node->primary
               || (source_redis_select (self.node, keyspace->name) && s_search_node (&self));
    }
    copy_batch_clear (&self.unfinished);
    copy_batch_clear (&self.asked);
    return good;
}
