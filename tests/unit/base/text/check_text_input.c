//  check_text_input: the choice of an encoding, and conversion in blocks of any size.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"
#include "base/text/text_input.h"

#define S_FILE(literal) literal, sizeof literal - 1

//  Characters of one, two, three and four bytes
#define S_TEXT "z\xc3\xbc\xe2\x82\xac\xf0\x9f\x8d\x95\r\n"

static const struct {
    const char *file;
    size_t size;
    const char *encoding, *text, *error;
} s_cases[] = {
    { S_FILE (S_TEXT), .text = S_TEXT },
    { S_FILE ("\xef\xbb\xbf" S_TEXT), .text = S_TEXT },
    { S_FILE ("\xff\xfez\0\xfc\0\xac\x20\x3c\xd8\x55\xdf\r\0\n\0"), .text = S_TEXT },
    { S_FILE ("\xfe\xff\0z\0\xfc\x20\xac\xd8\x3c\xdf\x55\0\r\0\n"), .text = S_TEXT },
    { S_FILE ("\xff\xfe\0\0z\0\0\0"), .text = "z" },
    { S_FILE ("\0\0\xfe\xff\0\0\0z"), .text = "z" },
    { S_FILE ("\xff\xfe"), .text = "" },
    { S_FILE ("\xef\xbb"), .text = "\xef\xbb" },
    { S_FILE ("z\xfc"), .text = "z\xfc" },
    { S_FILE ("z\xfc\x80"), "windows-1252", .text = "z\xc3\xbc\xe2\x82\xac" },
    //  The mark overrides the name
    { S_FILE ("\xef\xbb\xbf" S_TEXT), "windows-1252", .text = S_TEXT },
    //  iconv holds back the last letter until it is flushed
    { S_FILE ("xyz"), "windows-1258", .text = "xyz" },
    { S_FILE ("\xff\xfez\0\xd8"), .text = "z", .error = "in the middle of a character" },
    { S_FILE ("\xff\xfez\0\0\xdcz\0"), .text = "z", .error = "that its byte order mark declares" },
    { S_FILE ("\xff\xfez\0\0\xd8z\0"), .text = "z", .error = "that its byte order mark declares" },
    { S_FILE ("z\xfcz"), "ascii", .text = "z", .error = "--encoding" },
};

TEST (the_result_does_not_depend_on_where_blocks_end)
{
    for (size_t at = 0; at < sizeof s_cases / sizeof *s_cases; at++)
        for (size_t step = 1; step <= s_cases[at].size; step++) {
            text_input_t input = { .encoding = s_cases[at].encoding };
            buf_t out = BUF_INIT;
            const char *error = nullptr;
            for (bytes_t rest = bytes_of (s_cases[at].file, s_cases[at].size); rest.size && !error;) {
                size_t size = step < rest.size ? step : rest.size;
                error = text_input_decode (&input, bytes_of (rest.data, size), size == rest.size, &out);
                rest = bytes_after (rest, size);
            }
            ck_assert_msg (s_cases[at].error ? error && strstr (error, s_cases[at].error) : !error,
                           "case %zu: %s", at, error ? error : "accepted");
            ck_assert_msg (bytes_is (buf_bytes (&out), s_cases[at].text), "case %zu, step %zu", at, step);
            text_input_clear (&input);
            buf_clear (&out);
        }
}

TEST (the_output_can_be_much_larger_than_the_input)
{
    char euros[10000];
    memset (euros, '\x80', sizeof euros);
    text_input_t input = { .encoding = "windows-1252" };
    buf_t out = BUF_INIT;
    ck_assert_ptr_null (text_input_decode (&input, bytes_of (euros, sizeof euros), true, &out));
    ck_assert_uint_eq (out.size, 3 * sizeof euros);
    text_input_clear (&input);
    buf_clear (&out);
}

TEST (only_real_encodings_are_known)
{
    ck_assert (text_input_knows ("UTF-16LE") && !text_input_knows ("none") && !text_input_knows (""));
}
