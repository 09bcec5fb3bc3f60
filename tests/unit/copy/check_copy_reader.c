//  check_copy_reader: reads a list from a server that changes it, deletes it, or limits its replies.
//  SPDX-License-Identifier: MPL-2.0
#include "cmd/transfer/copy/copy_groups.h"
#include "cmd/transfer/copy/copy_reader.h"
#include "lib/test.h"
#include "protocol/wire.h"

typedef struct {
    //  The server. Each element of its list is its own index.
    const char *type;
    uint64_t length;
    uint64_t reply_max;              // In elements; 0 for no limit
    uint64_t changed_at, deleted_at; // This happens once a page starts at or after this index; 0 for never
    uint64_t holds; // How often the list was held. Only the first of them is spoiled by a change
    bool keeps_changing, reads_whole;
    uint64_t first, last; // The requested range
    buf_t reply;
    //  What was read
    uint64_t elements, pages;
    copy_entry_t page;
    bool unsupported;
} s_fixture_t;

static void
s_send (void *arg, bytes_t key, const bytes_t *words, uint32_t count)
{
    s_fixture_t *self = arg;
    ck_assert (bytes_is (key, "jobs"));
    if (count == 3 && bytes_is (words[0], "LRANGE")) {
        ck_assert (copy_number_parse (words[1], &self->first));
        ck_assert (copy_number_parse (words[2], &self->last));
    }
}

static bool
s_has_changed (const s_fixture_t *self)
{
    return self->changed_at && self->first >= self->changed_at && (self->holds == 1 || self->keeps_changing);
}

static bool
s_receive (void *arg, const char *command, copy_reply_t *reply)
{
    s_fixture_t *self = arg;
    bool deleted = self->deleted_at && self->first >= self->deleted_at;
    uint64_t end = deleted ? self->first : self->last < self->length ? self->last + 1 : self->length;
    *reply = (copy_reply_t) { .value = bytes_str (self->type ? self->type : "list"),
                              .integer = deleted ? -2 : 50,
                              .sent_at = 1000 };
    if (strcmp (command, "LRANGE") != 0)
        return true;
    buf_reset (&self->reply);
    wire_add_array (&self->reply, (uint32_t) (end - self->first));
    for (uint64_t index = self->first; index < end; index++)
        wire_add_bytes (&self->reply, bytes_of (&index, sizeof index));
    reply->value = buf_bytes (&self->reply);
    reply->status = self->reply_max && end - self->first >= self->reply_max ? ZGRID_TOOBIG : ZGRID_OK;
    reply->version = !self->reads_whole && s_has_changed (self) ? 8 : 7;
    return true;
}

static bool
s_hold (void *arg, bytes_t key, bool *is_held)
{
    (void) key;
    ((s_fixture_t *) arg)->holds++;
    return *is_held = true;
}

static bool
s_release (void *arg, bool *is_intact)
{
    const s_fixture_t *self = arg;
    *is_intact = !self->reads_whole || !self->keeps_changing;
    return true;
}

static bool
s_visit (void *arg, const copy_entry_t *page, const char *unsupported)
{
    s_fixture_t *self = arg;
    bytes_t rest = page->value;
    ck_assert (page->continued == (self->pages++ > 0));
    for (copy_element_t element; page->present && copy_element_next (&rest, &element); self->elements++)
        if (bytes_load8 (copy_element_word (&element).data) != self->elements)
            ck_abort_msg ("an element is missing or repeated");
    if (!page->present && page->more)
        self->elements = self->pages = 0;
    self->page = *page;
    self->unsupported = unsupported;
    return true;
}

static s_fixture_t
s_read (s_fixture_t self, copy_read_options_t options)
{
    copy_batch_t keys = { .count = 0 };
    copy_error_t error = { .status = ZGRID_OK };
    ck_assert (copy_batch_add (&keys, &(copy_entry_t) { .key = bytes_str ("jobs") }));
    ck_assert (copy_read_collections (
        &(copy_connection_t) { s_send, s_receive, &self, s_hold, s_release, self.reads_whole, nullptr },
        &keys, &options, s_visit, &self, &error));
    ck_assert (!self.page.more);
    copy_batch_clear (&keys);
    buf_clear (&self.reply);
    return self;
}

static const copy_read_options_t s_defaults;

TEST (every_element_is_read_once)
{
    static const uint64_t cases[][2] = { { 1, 1 }, { 256, 1 }, { 9999, 1 }, { 10000, 2 }, { 25000, 3 } };
    for (size_t at = 0; at < sizeof cases / sizeof *cases; at++) {
        s_fixture_t read = s_read ((s_fixture_t) { .length = cases[at][0] }, s_defaults);
        ck_assert (read.elements == cases[at][0] && read.pages == cases[at][1]);
        ck_assert (read.page.present && !read.page.changed && read.page.expires_at == 1050);
    }
}

TEST (pages_shrink_until_the_server_accepts_them)
{
    s_fixture_t read = s_read ((s_fixture_t) { .length = 500, .reply_max = 10 }, s_defaults);
    ck_assert (read.elements == 500 && read.page.present && !read.page.changed);
    read = s_read ((s_fixture_t) { .length = 500, .reply_max = 1 }, s_defaults);
    ck_assert (read.unsupported && !read.page.present);
}

TEST (a_list_that_changes_between_pages_starts_over)
{
    s_fixture_t server = { .length = 25000, .changed_at = 1 }, read = s_read (server, s_defaults);
    ck_assert (read.page.present && !read.page.changed && read.elements == 25000 && read.holds == 2);
    server.keeps_changing = true;
    read = s_read (server, s_defaults);
    ck_assert (!read.page.present && read.page.changed && read.unsupported && read.holds == 3);
    read = s_read (server, (copy_read_options_t) { .accepts_changed = true });
    ck_assert (read.page.present && read.page.changed && read.page.version == 7);
}

TEST (a_server_that_cannot_keep_a_state_sends_a_changing_list_at_once)
{
    s_fixture_t server = { .length = 25000, .reads_whole = true }, read = s_read (server, s_defaults);
    ck_assert (read.elements == 25000 && read.pages == 3);
    server.keeps_changing = true;
    read = s_read (server, s_defaults);
    ck_assert (read.page.present && read.elements == 25000 && read.pages == 1);
    server.reply_max = 20000;
    ck_assert (s_read (server, s_defaults).unsupported);
}

TEST (a_deletion_between_pages_is_reported)
{
    s_fixture_t read = s_read ((s_fixture_t) { .length = 25000, .deleted_at = 1 }, s_defaults);
    ck_assert (read.pages == 2 && !read.page.present && !read.unsupported);
}

TEST (oversized_elements_and_unknown_types_are_unsupported)
{
    s_fixture_t read = s_read ((s_fixture_t) { .length = 5 }, (copy_read_options_t) { .element_max = 7 });
    ck_assert (read.unsupported && !read.page.present);
    ck_assert (
        s_read ((s_fixture_t) { .length = 5 }, (copy_read_options_t) { .element_max = 8 }).page.present);
    ck_assert (s_read ((s_fixture_t) { .type = "ReJSON-RL" }, s_defaults).unsupported);
    read = s_read ((s_fixture_t) { .type = "none" }, s_defaults);
    ck_assert (!read.unsupported && !read.page.present);
}

TEST (only_large_collections_are_deferred)
{
    copy_batch_t deferred = { .count = 0 };
    copy_read_options_t options = { .deferred = &deferred };
    ck_assert (s_read ((s_fixture_t) { .length = 5 }, options).elements == 5 && deferred.count == 0);
    ck_assert (s_read ((s_fixture_t) { .length = 500 }, options).pages == 0 && deferred.count == 1);
    copy_batch_clear (&deferred);
}

TEST (a_stream_from_redis_6_has_no_counters)
{
    buf_t info = BUF_INIT, elements = BUF_INIT;
    wire_add_array (&info, 2);
    wire_add_named_uint (&info, "groups", 1);
    copy_groups_add_counters (&elements, buf_bytes (&info));
    ck_assert_uint_eq (elements.size, 0);
    buf_clear (&info);
}
