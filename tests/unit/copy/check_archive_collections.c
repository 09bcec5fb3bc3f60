//  check_archive_collections: where leased jobs return to, and what a missing node does.
//  SPDX-License-Identifier: MPL-2.0
#include "cmd/transfer/copy/archive_collections.h"
#include "lib/test.h"
#include "storage/companions/job_lease.h"

static archive_collections_t s_collections;
static copy_error_t s_error;
static char s_text[200];

static void
s_set_up (void)
{
    s_error.status = ZGRID_OK;
    s_text[0] = 0;
}

static void
s_tear_down (void)
{
    archive_collections_clear (&s_collections);
}

static void
s_add_lease (const char *queue, collection_command_id_t command, const char *element, uint64_t version)
{
    const uint8_t key[LEASE_KEY_SIZE] = { (uint8_t) version };
    buf_t value = BUF_INIT;
    lease_encode_head (
        &(job_lease_t) { .command = (uint8_t) command, .score = 1.5, .queue = bytes_str (queue) }, &value);
    buf_add (&value, element, strlen (element));
    archive_collections_add_companion (&s_collections,
                                       &(snapshot_chunk_entry_t) { .key = bytes_of (key, sizeof key),
                                                                   .value = buf_bytes (&value),
                                                                   .version = version });
    buf_clear (&value);
}

static void
s_add_list (const char *key, uint8_t height, bytes_t root)
{
    uint8_t head[HEAD_SIZE + 16] = {
        [HEAD_TYPE] = COLLECTION_LIST, [HEAD_HEIGHT] = height, [HEAD_COUNT] = 1
    };
    memcpy (head + HEAD_SIZE, root.data, root.size);
    archive_collections_add_head (
        &s_collections,
        (snapshot_chunk_entry_t) { .key = bytes_str (key), .value = bytes_of (head, HEAD_SIZE + root.size) },
        0);
}

static void
s_print (bytes_t word)
{
    size_t size = strlen (s_text);
    snprintf (s_text + size, sizeof s_text - size, "%.*s ", (int) word.size, (const char *) word.data);
}

static bool
s_visit (void *arg, const copy_entry_t *page, const char *unsupported)
{
    bytes_t elements = page->value;
    (void) arg;
    ck_assert_ptr_null (unsupported);
    s_print (bytes_str (copy_types[page->type].name));
    for (copy_element_t element; copy_element_next (&elements, &element);)
        while (element.count--)
            s_print (copy_element_word (&element));
    return true;
}

static bool
s_read (void)
{
    static const hash_secret_t secret = { { 1, 2, 3 } };
    return archive_collections_read (&s_collections, &secret, 0, s_visit, NULL, &s_error);
}

TEST_CASE ("archive_collections", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (jobs_return_to_the_end_that_they_were_taken_from)
{
    s_add_lease ("queue", COLLECTION_LPOP, "b", 2);
    s_add_lease ("queue", COLLECTION_RPOP, "e", 3);
    s_add_list ("queue", 0, bytes_str ("\001c"));
    s_add_lease ("delayed", COLLECTION_ZPOPMIN, "job", 6);
    s_add_lease ("queue", COLLECTION_RPOP, "d", 4);
    s_add_lease ("queue", COLLECTION_ZPOPMIN, "dropped", 5);
    s_add_lease ("queue", COLLECTION_LPOP, "a", 1);
    ck_assert (s_read ());
    ck_assert_str_eq (s_text, "list a b c d e zset job 1.5 ");
}

TEST (a_missing_node_is_an_error)
{
    static const uint8_t link[] = { 1, 0, 0, 0, 0, 0, 1, 0, 0, 0 };
    s_add_list ("queue", 1, bytes_of (link, sizeof link));
    ck_assert (!s_read ());
    ck_assert_ptr_nonnull (strstr (s_error.text, "cannot read queue from the backup"));
}
