//  check_queue_reader: reads a list with two leased elements from a server that loses the version being read.
//  SPDX-License-Identifier: MPL-2.0
#include "cmd/transfer/copy/queue_reader.h"
#include "lib/test.h"
#include "protocol/wire.h"

static constexpr uint64_t S_VERSION = 7;

typedef struct {
    uint64_t length, omitted;
    unsigned losses; // How often the version is lost at the end of the list
    const uint64_t *pinned;
    uint64_t first, last;
    buf_t reply;
    //  What has been read. Each element is one letter
    buf_t letters;
    unsigned withdrawals;
    bool is_unsupported, is_present;
} s_fixture_t;

static void
s_pin (void *arg, const uint64_t *version)
{
    ((s_fixture_t *) arg)->pinned = version;
}

static void
s_send (void *arg, bytes_t key, const bytes_t *words, uint32_t count)
{
    s_fixture_t *self = arg;
    ck_assert (bytes_is (key, "jobs") && self->pinned && *self->pinned == (count == 1 ? 0 : S_VERSION));
    if (count > 1)
        ck_assert (copy_number_parse (words[1], &self->first) && copy_number_parse (words[2], &self->last));
}

static bool
s_receive (void *arg, const char *command, copy_reply_t *reply)
{
    s_fixture_t *self = arg;
    buf_t *out = &self->reply;
    int status = ZGRID_OK;
    buf_reset (out);
    if (strcmp (command, "JOBS") == 0) {
        wire_add_map (out, 4);
        wire_add_named_uint (out, "version", self->length ? S_VERSION : 0);
        wire_add_named_uint (out, "omitted", self->omitted);
        wire_add_named_uint (out, "from_back", 1);
        wire_add_text (out, "leased_jobs");
        wire_add_array (out, 2);
        wire_add_text (out, "f");
        wire_add_text (out, "b");
    } else if (self->last >= self->length && self->losses) {
        self->losses--;
        status = ZGRID_CURSOR_EXPIRED;
    } else {
        uint64_t count = (self->last < self->length ? self->last + 1 : self->length) - self->first;
        wire_add_array (out, (uint32_t) count);
        while (count--)
            wire_add_text (out, "r");
    }
    *reply = (copy_reply_t) { .status = status, .value = buf_bytes (out), .version = S_VERSION };
    return true;
}

static bool
s_visit (void *arg, const copy_entry_t *page, const char *unsupported)
{
    s_fixture_t *self = arg;
    self->is_unsupported |= unsupported != nullptr;
    self->is_present = page->present;
    self->withdrawals += !page->present && page->continued;
    if (!page->present)
        buf_reset (&self->letters);
    bytes_t rest = page->value;
    for (copy_element_t element; copy_element_next (&rest, &element);)
        buf_add (&self->letters, copy_element_word (&element).data, 1);
    return true;
}

static s_fixture_t
s_read (s_fixture_t self)
{
    copy_error_t error = { .status = ZGRID_OK };
    const copy_connection_t connection = { s_send, s_receive, &self, .pin = s_pin };
    ck_assert (queue_reader_read (
        &(queue_reader_t) { .connection = &connection, .visit = s_visit, .arg = &self, .error = &error },
        bytes_str ("jobs")));
    ck_assert_uint_eq (self.letters.size, self.is_present ? self.length + 2 : 0);
    if (self.is_present)
        ck_assert (self.letters.data[0] == 'f' && self.letters.data[self.length + 1] == 'b');
    buf_clear (&self.letters);
    buf_clear (&self.reply);
    return self;
}

TEST (leased_elements_return_to_their_ends)
{
    static const uint64_t lengths[] = { 0, 1, 128, 9998, 9999, 25000 };
    for (size_t at = 0; at < sizeof lengths / sizeof *lengths; at++)
        ck_assert (s_read ((s_fixture_t) { .length = lengths[at] }).is_present);
}

TEST (a_lost_version_is_withdrawn_and_read_again)
{
    s_fixture_t read = s_read ((s_fixture_t) { .length = 25000, .losses = 2 });
    ck_assert (read.is_present && !read.is_unsupported && read.withdrawals == 2);
    read = s_read ((s_fixture_t) { .length = 25000, .losses = 3 });
    ck_assert (!read.is_present && read.is_unsupported);
}

TEST (omitted_leases_are_reported)
{
    ck_assert (s_read ((s_fixture_t) { .length = 1, .omitted = 1 }).is_unsupported);
}
