//  watch_cursor: see watch_cursor.h.
//  SPDX-License-Identifier: MPL-2.0
#include "watch_cursor.h"

#include "base/hash.h"
#include "base/mem.h"
#include "protocol/status.h"

#define S_SIGNATURE "w1"
#define S_COMMITS_SIGNATURE "w2"
#define S_MARK '.'
#define S_NUMBER_MAX 13               // Characters of a 64-bit number
#define S_SPAN_MAX (5 * S_NUMBER_MAX) // Characters of a span
#define S_MORE 32u
#define S_CHECKSUM_BITS 30
#define S_PARTITIONS_MAX 16384
#define S_OVERTAKEN_MAX 65536 // Far more than a commit_gate holds

static const char s_digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

uint32_t
watch_cursor_map_id (bytes_t map)
{
    return (uint32_t) hash_bytes (map);
}

watch_cursor_t *
watch_cursor_new (uint64_t cluster, uint32_t map, const watch_filter_t *filter, uint32_t first,
                  uint32_t count)
{
    watch_cursor_t *self = mem_alloc_zero (1,
                                           sizeof *self + count * sizeof (watch_span_t) + filter->key.size);
    if (!self)
        return NULL;
    uint8_t *key = (uint8_t *) (self->spans + count);
    if (filter->key.data)
        memcpy (key, filter->key.data, filter->key.size);
    self->cluster = cluster;
    self->map = map;
    self->filter = (watch_filter_t) { filter->scope, bytes_of (key, filter->key.size) };
    self->first = first;
    self->count = count;
    for (uint32_t at = 0; at < count; at++)
        self->spans[at].partition = (uint16_t) (first + at);
    return self;
}

watch_cursor_t *
watch_cursor_copy (const watch_cursor_t *self, const watch_filter_t *filter)
{
    watch_cursor_t *copy = watch_cursor_new (self->cluster, self->map, filter, self->first, self->count);
    if (copy)
        memcpy (copy->spans, self->spans, self->count * sizeof (watch_span_t));
    return copy;
}

//  The seed keeps the marks of one map from being accepted in a cursor of another.
static uint64_t
s_checksum (const watch_cursor_t *self, const uint8_t *begin, const uint8_t *end)
{
    uint64_t hash = hash_bytes (bytes_of (begin, (size_t) (end - begin)));
    return hash_mix (hash ^ self->cluster ^ self->map) >> (64 - S_CHECKSUM_BITS);
}

//  ------------------------------------------------------------------------------------------------
//  Encoding

static inline uint8_t *
s_put (uint8_t *to, uint64_t number)
{
    for (; number >= S_MORE; number >>= 5)
        *to++ = (uint8_t) s_digits[S_MORE | (number & (S_MORE - 1))];
    *to++ = (uint8_t) s_digits[number];
    return to;
}

static inline uint8_t *
s_put_span (uint8_t *to, const watch_span_t *span, uint64_t base, bool for_commits)
{
    bool has_row = for_commits && span->row && span->row != WATCH_ROW_FIRST;
    uint64_t difference = span->seq - base;
    to = s_put (to, (difference << 1) ^ (0 - (difference >> 63))); // Small negative numbers stay short
    to = s_put (to, (uint64_t) span->index << (2 + for_commits) | (has_row ? 4 : 0)
                        | (span->in_snapshot ? 2 : 0) | (span->seen != 0));
    if (span->in_snapshot)
        to = s_put (to, span->scan);
    if (span->seen)
        to = s_put (to, span->seen - span->seq);
    return has_row ? s_put (to, span->row) : to;
}

static uint8_t *
s_put_resume (uint8_t *to, const watch_cursor_t *self, const watch_resume_t *resume)
{
    const watch_overtaken_t *entries = (const watch_overtaken_t *) (const void *) resume->overtaken.data;
    size_t count = resume->overtaken.size / sizeof *entries;
    to = s_put (s_put (to, resume->flags), count);
    for (size_t at = 0; at < count; at++) {
        uint32_t step = entries[at].partition - (at ? entries[at - 1].partition : self->first);
        uint64_t base = at && step == 0 ? entries[at - 1].seq
                                        : self->spans[entries[at].partition - self->first].seq;
        to = s_put (s_put (to, step), entries[at].seq - base);
    }
    return to;
}

void
watch_cursor_encode (const watch_cursor_t *self, buf_t *out)
{
    watch_cursor_encode_with (self, &self->filter, out);
}

void
watch_cursor_encode_with (const watch_cursor_t *self, const watch_filter_t *filter, buf_t *out)
{
    watch_cursor_encode_resume (self, filter, NULL, out);
}

void
watch_cursor_encode_resume (const watch_cursor_t *self, const watch_filter_t *filter,
                            const watch_resume_t *resume, buf_t *out)
{
    bytes_t key = filter->key;
    size_t numbers = 8 + (resume ? 2 + 2 * resume->overtaken.size / sizeof (watch_overtaken_t) : 0);
    if (!buf_reserve (out, numbers * S_NUMBER_MAX + 2 * key.size + self->count * S_SPAN_MAX))
        return;
    uint8_t *begin = out->data + out->size;
    buf_add_text (out, resume ? S_COMMITS_SIGNATURE : S_SIGNATURE);
    uint8_t *to = out->data + out->size;
    const uint64_t head[] = { self->cluster, self->map, filter->scope, key.size, self->first, self->count };
    for (size_t at = 0; at < sizeof head / sizeof head[0]; at++)
        to = s_put (to, head[at]);
    for (size_t at = 0; at < key.size; at++)
        to = s_put (to, key.data[at]);
    for (uint32_t at = 0; at < self->count; at++)
        to = s_put_span (to, &self->spans[at], at ? self->spans[at - 1].seq : 0, resume != NULL);
    if (resume)
        to = s_put_resume (to, self, resume);
    to = s_put (to, s_checksum (self, begin, to));
    out->size = (size_t) (to - out->data);
}

void
watch_cursor_keep_text (buf_t *to, bytes_t text)
{
    buf_reset (to);
    if (text.size > to->room) {
        size_t room = text.size + text.size / 16;
        buf_clear (to);
        to->data = mem_alloc (room);
        to->room = to->data ? room : 0;
    }
    if (to->data)
        buf_add (to, text.data, text.size);
    else
        to->failed = text.size > 0;
}

void
watch_cursor_encode_mark (const watch_cursor_t *self, const watch_span_t *span, buf_t *out)
{
    uint8_t text[1 + 2 * S_NUMBER_MAX + S_SPAN_MAX] = { S_MARK };
    uint8_t *to = s_put_span (s_put (text + 1, span->partition), span, 0, false);
    to = s_put (to, s_checksum (self, text, to));
    buf_add (out, text, (size_t) (to - text));
}

//  ------------------------------------------------------------------------------------------------
//  Decoding

typedef struct {
    const uint8_t *at, *end;
    bool failed;
    bool for_commits;
} s_reader_t;

//  -1: not a digit.
static int
s_digit (uint8_t letter)
{
    if (letter >= 'A' && letter <= 'Z')
        return letter - 'A';
    if (letter >= 'a' && letter <= 'z')
        return letter - 'a' + 26;
    if (letter >= '0' && letter <= '9')
        return letter - '0' + 52;
    return letter == '-' ? 62 : letter == '_' ? 63 : -1;
}

//  Returns 0, and sets `failed`, if there is no number up to `most`.
static uint64_t
s_get (s_reader_t *reader, uint64_t most)
{
    uint64_t number = 0;
    for (unsigned shift = 0; shift < 64 && reader->at < reader->end; shift += 5) {
        int digit = s_digit (*reader->at++);
        number |= (uint64_t) ((unsigned) digit & (S_MORE - 1)) << shift;
        if (digit < 0 || number > most)
            break;
        if (!((unsigned) digit & S_MORE))
            return number;
    }
    reader->failed = true;
    return 0;
}

static void
s_get_span (s_reader_t *reader, watch_span_t *span, uint64_t base)
{
    unsigned flag_bits = 2 + reader->for_commits;
    uint64_t zigzag = s_get (reader, UINT64_MAX),
             flags = s_get (reader, (UINT64_C (1) << (32 + flag_bits)) - 1);
    span->seq = base + ((zigzag >> 1) ^ (0 - (zigzag & 1)));
    span->index = (uint32_t) (flags >> flag_bits);
    span->in_snapshot = (flags & 2) != 0;
    span->scan = span->in_snapshot ? s_get (reader, UINT64_MAX) : 0;
    span->seen = flags & 1 ? span->seq + s_get (reader, UINT64_MAX - span->seq) : 0;
    span->row = reader->for_commits && flags & 4 ? s_get (reader, UINT64_MAX) : 0;
    reader->failed |= span->seq == 0;
}

static void
s_get_resume (s_reader_t *reader, const watch_cursor_t *self, watch_resume_t *resume)
{
    resume->flags = (unsigned) s_get (reader, 2 * WATCH_RESUME_SNAPSHOT - 1);
    reader->failed |= !(resume->flags & WATCH_RESUME_COMMITS);
    uint64_t count = s_get (reader, S_OVERTAKEN_MAX), seq = self->spans[0].seq;
    for (uint32_t at = 0; count && !reader->failed; count--) {
        uint32_t step = (uint32_t) s_get (reader, self->count - 1 - at);
        at += step;
        seq = step ? self->spans[at].seq : seq;
        seq += s_get (reader, UINT64_MAX - seq);
        buf_add (&resume->overtaken, &(watch_overtaken_t) { seq, self->first + at },
                 sizeof (watch_overtaken_t));
    }
    for (uint32_t at = 0; at < self->count && !(resume->flags & WATCH_RESUME_ROWS); at++)
        reader->failed |= self->spans[at].row != 0;
}

static void
s_check_sum (s_reader_t *reader, const watch_cursor_t *self, const uint8_t *begin)
{
    uint64_t expected = s_checksum (self, begin, reader->at);
    if (s_get (reader, UINT32_MAX) != expected)
        reader->failed = true;
}

static void
s_apply_mark (s_reader_t *reader, watch_cursor_t *self)
{
    const uint8_t *begin = reader->at++;
    uint64_t at = s_get (reader, S_PARTITIONS_MAX) - self->first;
    if (*begin != S_MARK || at >= self->count) {
        reader->failed = true;
        return;
    }
    s_get_span (reader, &self->spans[at], 0);
    s_check_sum (reader, self, begin);
}

size_t
watch_cursor_base_size (bytes_t text)
{
    const uint8_t *mark = text.size ? memchr (text.data, S_MARK, text.size) : NULL;
    return mark ? (size_t) (mark - text.data) : text.size;
}

unsigned
watch_cursor_decode (bytes_t text, watch_cursor_t **cursor_p)
{
    watch_resume_t resume;
    unsigned status = watch_cursor_decode_resume (text, cursor_p, &resume);
    buf_clear (&resume.overtaken);
    return status;
}

unsigned
watch_cursor_decode_resume (bytes_t text, watch_cursor_t **cursor_p, watch_resume_t *resume)
{
    bytes_t rest = text;
    *cursor_p = NULL;
    *resume = (watch_resume_t) { .flags = 0 };
    bool for_commits = bytes_strip_prefix (&rest, S_COMMITS_SIGNATURE);
    if (!for_commits && !bytes_strip_prefix (&rest, S_SIGNATURE))
        return ZGRID_MALFORMED;
    s_reader_t reader = { rest.data, rest.data + rest.size, false, for_commits };
    uint64_t cluster = s_get (&reader, UINT64_MAX);
    uint32_t map = (uint32_t) s_get (&reader, UINT32_MAX);
    watch_filter_t filter = { .scope = (watch_scope_t) s_get (&reader, WATCH_KEY) };
    filter.key.size = s_get (&reader, text.size);
    uint32_t first = (uint32_t) s_get (&reader, S_PARTITIONS_MAX - 1);
    uint32_t count = (uint32_t) s_get (&reader, S_PARTITIONS_MAX - first);
    if (reader.failed || count == 0 || count > text.size)
        return ZGRID_MALFORMED;
    watch_cursor_t *self = watch_cursor_new (cluster, map, &filter, first, count);
    if (!self)
        return ZGRID_NOMEM;
    uint8_t *key = (uint8_t *) (self->spans + count);
    for (size_t at = 0; at < filter.key.size && !reader.failed; at++)
        key[at] = (uint8_t) s_get (&reader, UINT8_MAX);
    for (uint32_t at = 0; at < count && !reader.failed; at++)
        s_get_span (&reader, &self->spans[at], at ? self->spans[at - 1].seq : 0);
    if (for_commits && !reader.failed)
        s_get_resume (&reader, self, resume);
    s_check_sum (&reader, self, text.data);
    reader.failed |= for_commits && reader.at < reader.end;
    while (reader.at < reader.end && !reader.failed)
        s_apply_mark (&reader, self);
    if (reader.failed || resume->overtaken.failed) {
        mem_free (self);
        return reader.failed ? ZGRID_MALFORMED : ZGRID_NOMEM;
    }
    *cursor_p = self;
    return ZGRID_OK;
}
