//  check_queue_reader: reads lists with two leased elements each from a server that can lose their versions.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <sys/param.h>

#include "cmd/transfer/copy/queue_reader.h"
#include "lib/test.h"
#include "protocol/wire.h"

static constexpr uint64_t S_VERSION = 7;
static constexpr uint32_t S_QUEUES_MAX = 256;

typedef struct {
    uint64_t queue, first, last;
} s_request_t;

typedef struct {
    uint32_t queues; // 0 means one
    uint64_t length, omitted;
    unsigned losses;        // How often a version is lost at the end of its list
    unsigned kept_versions; // If set, only this many of the latest versions can be read
    const uint64_t *pinned;
    s_request_t requests[S_QUEUES_MAX];
    unsigned sent, received, round_trips, snapshots, snapshot_of[S_QUEUES_MAX];
    buf_t reply;
    //  What has been read. Each element is one letter
    buf_t letters;
    unsigned withdrawals, unsupported, whole, times_read[S_QUEUES_MAX];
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
    ck_assert (self->received == 0 && self->sent < S_QUEUES_MAX);
    s_request_t *request = &self->requests[self->sent++];
    ck_assert (copy_number_parse (key, &request->queue));
    ck_assert (self->pinned && *self->pinned == (count == 1 ? 0 : S_VERSION));
    if (count > 1)
        ck_assert (copy_number_parse (words[1], &request->first)
                   && copy_number_parse (words[2], &request->last));
}

static bool
s_receive (void *arg, const char *command, copy_reply_t *reply)
{
    s_fixture_t *self = arg;
    buf_t *out = &self->reply;
    int status = ZGRID_OK;
    const s_request_t request = self->requests[self->received++];
    if (self->received == self->sent) {
        self->received = self->sent = 0;
        self->round_trips++;
    }
    buf_reset (out);
    if (strcmp (command, "JOBS") == 0) {
        self->snapshot_of[request.queue] = self->snapshots++;
        wire_add_map (out, 5);
        wire_add_named_uint (out, "queue", request.queue % 2);
        wire_add_named_uint (out, "version", self->length ? S_VERSION : 0);
        wire_add_named_uint (out, "omitted", self->omitted);
        wire_add_named_uint (out, "from_back", 1);
        wire_add_text (out, "leased_jobs");
        wire_add_array (out, 2);
        wire_add_text (out, "f");
        wire_add_text (out, "b");
    } else if (self->kept_versions
               && self->snapshots - self->snapshot_of[request.queue] > self->kept_versions)
        status = ZGRID_CURSOR_EXPIRED;
    else if (request.last >= self->length && self->losses) {
        self->losses--;
        status = ZGRID_CURSOR_EXPIRED;
    } else {
        uint64_t count = MIN (request.last + 1, self->length) - request.first;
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
    self->unsupported += unsupported != nullptr;
    self->withdrawals += !page->present && page->continued;
    if (!page->continued)
        buf_reset (&self->letters);
    bytes_t rest = page->value;
    for (copy_element_t element; copy_element_next (&rest, &element);)
        buf_add (&self->letters, copy_element_word (&element).data, 1);
    if (page->present && !page->more) {
        uint64_t queue;
        ck_assert (copy_number_parse (page->key, &queue) && self->times_read[queue]++ == 0);
        ck_assert_uint_eq (self->letters.size, self->length + 2);
        ck_assert (self->letters.data[0] == 'f' && self->letters.data[self->length + 1] == 'b');
        self->whole++;
    }
    return true;
}

//  With `native`, it only examines the keys.
static s_fixture_t
s_run (s_fixture_t self, copy_batch_t *native)
{
    copy_error_t error = { .status = ZGRID_OK };
    copy_batch_t keys = { .count = 0 };
    for (uint32_t at = 0; at < MAX (self.queues, 1); at++) {
        char key[16];
        snprintf (key, sizeof key, "%u", at);
        ck_assert (copy_batch_add (&keys, &(copy_entry_t) { .key = bytes_str (key) }));
    }
    const copy_connection_t connection = { s_send, s_receive, &self, .pin = s_pin };
    const queue_reader_t reader = {
        .connection = &connection, .visit = s_visit, .arg = &self, .error = &error
    };
    ck_assert (native ? queue_reader_examine (&reader, &keys, native) : queue_reader_read (&reader, &keys));
    copy_batch_clear (&keys);
    buf_clear (&self.letters);
    buf_clear (&self.reply);
    return self;
}

static s_fixture_t
s_read (s_fixture_t self)
{
    return s_run (self, nullptr);
}

TEST (leased_elements_return_to_their_ends)
{
    static const uint64_t lengths[] = { 0, 1, 128, 9998, 9999, 25000 };
    for (size_t at = 0; at < sizeof lengths / sizeof *lengths; at++)
        for (uint32_t queues = 1; queues <= 2; queues++)
            ck_assert_uint_eq (s_read ((s_fixture_t) { queues, .length = lengths[at] }).whole, queues);
}

TEST (a_lost_version_is_withdrawn_and_read_again)
{
    s_fixture_t read = s_read ((s_fixture_t) { .length = 25000, .losses = 2 });
    ck_assert (read.whole && !read.unsupported && read.withdrawals == 2);
    read = s_read ((s_fixture_t) { .length = 25000, .losses = 3 });
    ck_assert (!read.whole && read.unsupported);
}

TEST (omitted_leases_are_reported)
{
    for (uint32_t queues = 1; queues <= 2; queues++)
        ck_assert_uint_eq (s_read ((s_fixture_t) { queues, .length = 1, .omitted = 1 }).unsupported, queues);
}

TEST (many_queues_take_as_many_round_trips_as_one)
{
    for (uint64_t length = 5; length <= 500; length *= 100) {
        s_fixture_t read = s_read ((s_fixture_t) { 200, .length = length });
        ck_assert_uint_eq (read.whole, 200);
        ck_assert_uint_eq (read.round_trips, s_read ((s_fixture_t) { 1, .length = length }).round_trips);
    }
    copy_batch_t native = { .count = 0 };
    ck_assert_uint_eq (s_run ((s_fixture_t) { .queues = 200 }, &native).round_trips, 1);
    ck_assert_uint_eq (native.count, 100);
    copy_batch_clear (&native);
}

TEST (queues_that_lose_their_versions_are_read_in_smaller_batches)
{
    s_fixture_t read = s_read ((s_fixture_t) { 200, .length = 5, .kept_versions = 32 });
    ck_assert (read.whole == 200 && !read.withdrawals && !read.unsupported);
    ck_assert_uint_le (read.round_trips, 24);
}

TEST (queues_that_exceed_their_share_of_a_batch_are_read_later)
{
    ck_assert_uint_eq (s_read ((s_fixture_t) { 17, .length = 150000 }).whole, 17);
}
