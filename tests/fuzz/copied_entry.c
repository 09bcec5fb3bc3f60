//  copied_entry: see copied_entry.h.
//  SPDX-License-Identifier: MPL-2.0
#include "copied_entry.h"

#include <assert.h>

#include "cmd/transfer/copy/resp_dump.h"

static uint64_t
s_take_header (bytes_t *resp, const char *type)
{
    bytes_t line = bytes_cut (resp, '\r');
    uint64_t number = 0;
    bool is_valid = bytes_strip_prefix (resp, "\n") && bytes_strip_prefix (&line, type)
                    && copy_number_parse (line, &number);
    assert (is_valid);
    return number;
}

static void
s_check_commands (bytes_t resp)
{
    while (resp.size)
        for (uint64_t words = s_take_header (&resp, "*"); words; words--) {
            uint64_t size = s_take_header (&resp, "$");
            assert (size + 2 <= resp.size && memcmp (resp.data + size, "\r\n", 2) == 0);
            resp = bytes_after (resp, size + 2);
        }
}

static void
s_check_elements (const copy_entry_t *page)
{
    uint32_t words = copy_types[page->type].words;
    bytes_t rest = page->value, word;
    for (copy_element_t element; copy_element_next (&rest, &element);) {
        assert (words ? element.count == words : element.count > 0);
        while (element.count--) {
            bool is_word = mp_bytes (&element.words, &word);
            assert (is_word);
        }
    }
    assert (rest.size == 0);
    (void) copy_elements_checksum (0, page);
}

bool
copied_entry_check (void *arg, const copy_entry_t *entry, const char *unsupported)
{
    resp_dump_t dump = { .out = BUF_INIT };
    assert (!unsupported || *unsupported);
    if (entry->present && entry->type != COPY_STRING)
        s_check_elements (entry);
    resp_dump_add (&dump, entry, 0, 0);
    s_check_commands (buf_bytes (&dump.out));
    buf_clear (&dump.out);
    return true;
}
