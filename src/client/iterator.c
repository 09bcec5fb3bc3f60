//  iterator: iterates over the keys of a map, page by page. The router fills each page from several
//  partitions. After a failure, the same page is requested again.
//  SPDX-License-Identifier: MPL-2.0
#include "client/transport/client_impl.h"

#include "base/mem.h"

#define S_PARALLEL 16
#define S_PAGE 1000
#define S_COUNT_MAX 10000

struct zgrid_iterator {
    zgrid_client_t *client;
    char *map;
    char *match, *regex, *type; // NULL: no filter
    bool with_values;
    uint32_t count;  // Entries that a request examines
    uint64_t cursor; // Of the next page
    bool is_last;    // The present page is the last one
    batch_t batch;   // Unlike a plain call, it keeps its reply while the program makes other calls
    kept_t kept;
    mp_reader_t reader; // The rest of the present page
    uint32_t left;      // Remaining elements
    bool is_collection; // Of the last key that was returned
};

zgrid_iterator_t *
zgrid_iterator_open (zgrid_client_t *client, const char *map, const zgrid_iterator_options_t *options)
{
    static const zgrid_iterator_options_t s_usual = ZGRID_ITERATOR_OPTIONS_INIT;
    zgrid_iterator_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    if (!options)
        options = &s_usual;
    self->client = client;
    self->with_values = options->with_values;
    uint64_t count = (uint64_t) (options->page ? options->page : S_PAGE)
                     * (options->parallel ? options->parallel : S_PARALLEL);
    self->count = count < S_COUNT_MAX ? (uint32_t) count : S_COUNT_MAX;
    self->batch.with_entries = true;
    self->batch.kept = &self->kept;
    self->map = mem_text (map ? map : "");
    self->match = options->match ? mem_text (options->match) : NULL;
    self->regex = options->regex ? mem_text (options->regex) : NULL;
    const char *type = options->size > offsetof (zgrid_iterator_options_t, type) ? options->type : nullptr;
    self->type = type ? mem_text (type) : nullptr;
    if (!self->map || (type && !self->type) || (options->match && !self->match)
        || (options->regex && !self->regex) || !batch_reserve (&self->batch, 1))
        zgrid_iterator_destroy (&self);
    return self;
}

zgrid_iterator_t *
zgrid_iterator_new (zgrid_client_t *client, const char *map, const char *match, bool with_values,
                    uint32_t page)
{
    zgrid_iterator_options_t options = ZGRID_ITERATOR_OPTIONS_INIT;
    options.match = match;
    options.with_values = with_values;
    options.page = page;
    return zgrid_iterator_open (client, map, &options);
}

void
zgrid_iterator_destroy (zgrid_iterator_t **self_p)
{
    zgrid_iterator_t *self = *self_p;
    if (self) {
        kept_clear (&self->kept);
        batch_clear (&self->batch);
        mem_free (self->map);
        mem_free (self->match);
        mem_free (self->regex);
        mem_free (self->type);
        mem_free (self);
        *self_p = NULL;
    }
}

//  Reads a value, which is nil for a collection. It becomes empty, so that the program always gets a pointer.
static bool
s_read_value (mp_reader_t *reader, zgrid_bytes_t *value, bool *is_collection)
{
    mp_token_t token;
    if (!mp_next (reader, &token) || (token.kind != MP_BYTES && token.kind != MP_NIL))
        return false;
    *is_collection = token.kind == MP_NIL;
    *value = *is_collection ? zgrid_str ("") : (zgrid_bytes_t) { token.bytes.data, token.bytes.size };
    return true;
}

//  Checks the whole page before it is used, so that no key is returned twice.
static bool
s_sound (const zgrid_iterator_t *self, bytes_t page)
{
    mp_reader_t reader = mp_of (page);
    uint32_t count;
    bytes_t key;
    zgrid_bytes_t value;
    bool is_collection;
    if (!mp_array (&reader, &count) || (self->with_values && count % 2))
        return false;
    for (; count; count -= self->with_values ? 2 : 1)
        if (!mp_bytes (&reader, &key)
            || (self->with_values && !s_read_value (&reader, &value, &is_collection)))
            return false;
    return true;
}

static int
s_open_page (zgrid_iterator_t *self, const zgrid_entry_t *entry)
{
    int status = entry->status;
    //  Without progress the iteration would never end
    if (status == ZGRID_OK
        && (!s_sound (self, request_bytes (entry->value))
            || (self->cursor && (uint64_t) entry->integer == self->cursor)))
        status = ZGRID_WRONGTYPE;
    if (status != ZGRID_OK)
        return client_fail (self->client, status, "SCAN", bytes_str (self->map), entry->error);
    self->cursor = (uint64_t) entry->integer;
    self->is_last = self->cursor == 0;
    self->reader = mp_of (request_bytes (entry->value));
    mp_array (&self->reader, &self->left);
    return ZGRID_OK;
}

static int
s_next_page (zgrid_iterator_t *self)
{
    zgrid_client_t *client = self->client;
    options_t options;
    uint32_t timeout_ms;
    int status = client_enter (client);
    if (status == ZGRID_OK)
        status = request_options (client, NULL, &options, &timeout_ms);
    if (status != ZGRID_OK)
        return status;
    client_forget (client);
    kept_release (&self->kept);
    batch_reset (&self->batch);
    options.given |= OPT_cursor | OPT_count | (self->match ? OPT_match : 0) | (self->regex ? OPT_regex : 0)
                     | (self->with_values ? OPT_withvalues : 0);
    options.given |= (client->skips_kept ? OPT_skipkept : 0) | (self->type ? OPT_type : 0);
    options.type = bytes_str (self->type);
    options.cursor = self->cursor;
    options.count = self->count;
    options.match = bytes_str (self->match);
    options.regex = bytes_str (self->regex);
    if (!batch_add (&self->batch, client, 0,
                    &(record_t) { OP_SCAN, bytes_str (self->map), NULL, NULL, &options }))
        return ZGRID_NOMEM;
    batch_run (&self->batch, client, timeout_ms);
    return s_open_page (self, &self->batch.entries[0]);
}

int
zgrid_iterator_next (zgrid_iterator_t *self, zgrid_bytes_t *key, zgrid_bytes_t *value)
{
    bytes_t bytes = { NULL, 0 };
    while (self->left == 0) {
        int status = self->is_last ? ZGRID_NOTFOUND : s_next_page (self);
        if (status != ZGRID_OK)
            return status;
    }
    mp_bytes (&self->reader, &bytes); // s_sound has checked it
    self->left--;
    *key = (zgrid_bytes_t) { bytes.data, bytes.size };
    zgrid_bytes_t found = { NULL, 0 };
    if (self->with_values) {
        s_read_value (&self->reader, &found, &self->is_collection);
        self->left--;
    }
    if (value)
        *value = found;
    return ZGRID_OK;
}

bool
zgrid_iterator_is_collection (const zgrid_iterator_t *self)
{
    return self->is_collection;
}

//  ------------------------------------------------------------------------------------------------
//  Operations on a whole map: one record for each partition, in parallel. Without routes the router does it.

typedef struct {
    uint64_t sum;
    size_t failed;
    int first;  // Status of the first partition that failed
    bool mixed; // Other partitions failed with other statuses
    const char *error;
} s_total_t;

static void
s_add_up (s_total_t *total, const zgrid_entry_t *entries, size_t count)
{
    for (size_t at = 0; at < count; at++) {
        const zgrid_entry_t *entry = &entries[at];
        if (entry->status == ZGRID_OK) {
            total->sum += (uint64_t) entry->integer;
            continue;
        }
        if (total->failed++ == 0) {
            total->first = entry->status;
            total->error = entry->error;
        } else if (total->first != entry->status)
            total->mixed = true;
    }
}

//  One record for each partition. Returns a status.
static int
s_fan (zgrid_client_t *self, op_t op, bytes_t map, s_total_t *total)
{
    batch_t *batch = &self->many;
    uint32_t partitions = self->routes.partitions, timeout_ms;
    options_t options;
    int status = request_options (self, NULL, &options, &timeout_ms);
    if (status != ZGRID_OK)
        return status;
    batch_reset (batch);
    buf_reset (&self->spare_entries);
    if (!buf_reserve (&self->spare_entries, partitions * sizeof (zgrid_entry_t))
        || !batch_reserve (batch, partitions))
        return ZGRID_NOMEM;
    batch->entries = (zgrid_entry_t *) (void *) self->spare_entries.data;
    options.given |= OPT_partition | (op == OP_SIZE && self->skips_kept ? OPT_skipkept : 0);
    for (uint32_t partition = 0; partition < partitions; partition++) {
        options.partition = partition;
        if (!batch_add (batch, self, partition, &(record_t) { op, map, NULL, NULL, &options }))
            return ZGRID_NOMEM;
    }
    batch_run (batch, self, timeout_ms);
    s_add_up (total, batch->entries, partitions);
    if (total->failed == 0)
        return ZGRID_OK;
    return total->failed < partitions || total->mixed ? ZGRID_PARTIAL : total->first;
}

static int
s_whole (zgrid_client_t *self, op_t op, const char *map, uint64_t *count)
{
    s_total_t total = { .sum = 0 };
    bytes_t name = bytes_str (map);
    int status;
    if (self->routes.partitions == 0) {
        zgrid_entry_t entry;
        status = call_run (self, (record_t) { op, name, NULL, NULL, NULL }, NULL, &entry);
        total.sum = (uint64_t) entry.integer;
    } else {
        status = client_enter (self);
        if (status == ZGRID_OK)
            status = s_fan (self, op, name, &total);
        if (status != ZGRID_OK)
            client_fail (self, status, op_info (op)->name, name, total.error);
        client_forget (self);
    }
    if (count)
        *count = total.sum;
    return status;
}

void
zgrid_client_skip_kept (zgrid_client_t *self, bool skips)
{
    self->skips_kept = skips;
}

void
zgrid_client_act_as_mirror (zgrid_client_t *self, bool is_mirror)
{
    self->is_mirror = is_mirror;
}

int
zgrid_client_size (zgrid_client_t *self, const char *map, uint64_t *count)
{
    return s_whole (self, OP_SIZE, map, count);
}

int
zgrid_client_destroy_map (zgrid_client_t *self, const char *map, uint64_t *count)
{
    return s_whole (self, OP_DESTROY, map, count);
}
