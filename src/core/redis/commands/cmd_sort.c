//  cmd_sort: SORT and SORT_RO. They run in a sandbox (combined.h), which treats the keys that BY and GET name
//  like the undeclared keys of a script. All keys are therefore read atomically, in any partition.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_error.h>

#include "base/text/args.h"
#include "base/mem.h"
#include "base/timer_heap.h"
#include "commands.h"
#include "element_sort.h"
#include "elements.h"
#include "replacement.h"
#include "data/partition/log_entry.h"

//  For request_spend
#define S_LOOKUP_WORK 200
#define S_SORT_WORK 24 // For each element
#define S_BYTES_PER_WORK 16

#define S_RELEASE_BYTES (1U << 20)

typedef struct {
    redis_request_t *request;
    const bytes_t *by, *destination; // May be NULL
    buf_t gets;                      // An array of bytes_t
    int64_t offset, limit;
    bool is_descending, is_alpha, keeps_order;
    bool names_keys; // A pattern does
    elements_t elements;
    bool has_weights; // Each element is followed by what BY has found for it
    buf_t output;     // MessagePack values
    uint64_t output_count;
} sort_t;

static bool
s_has_star (bytes_t pattern)
{
    return pattern.size && memchr (pattern.data, '*', pattern.size);
}

static bool
s_read_options (sort_t *self)
{
    redis_request_t *request = self->request;
    const bytes_t *args = request_args (request);
    bool may_store = request_command (request)->flags & COMMAND_WRITE;
    for (uint32_t at = 2; at < request_count (request); at++) {
        uint32_t following = request_count (request) - at - 1;
        if (word_is (args[at], "ASC") || word_is (args[at], "DESC"))
            self->is_descending = word_is (args[at], "DESC");
        else if (word_is (args[at], "ALPHA"))
            self->is_alpha = true;
        else if (following >= 2 && word_is (args[at], "LIMIT")) {
            if (!word_int (args[at + 1], &self->offset) || !word_int (args[at + 2], &self->limit))
                return request_fail_integer (request);
            at += 2;
        } else if (following && may_store && word_is (args[at], "STORE"))
            self->destination = &args[++at];
        else if (following && word_is (args[at], "BY")) {
            self->by = &args[++at];
            self->keeps_order |= !s_has_star (*self->by);
            self->names_keys |= s_has_star (*self->by);
        } else if (following && word_is (args[at], "GET")) {
            buf_add (&self->gets, &args[++at], sizeof *args);
            self->names_keys |= s_has_star (args[at]);
        } else
            return request_fail_syntax (request);
    }
    if (self->gets.size == 0) {
        const bytes_t element = bytes_str ("#");
        buf_add (&self->gets, &element, sizeof element);
    }
    return !self->gets.failed || request_fail (request, REDIS_OOM);
}

//  ------------------------------------------------------------------------------------------------
//  Patterns

//  Builds the key that a pattern names for an element. Returns the hash field, which is empty for a string.
static bytes_t
s_expand (bytes_t pattern, bytes_t element, buf_t *key)
{
    bytes_t prefix = bytes_cut (&pattern, '*');
    const uint8_t *arrow = memmem (pattern.data, pattern.size, "->", 2);
    bytes_t field = bytes_after (pattern, arrow ? (size_t) (arrow - pattern.data) + 2 : pattern.size);
    buf_reset (key);
    buf_add (key, prefix.data, prefix.size);
    buf_add (key, element.data, element.size);
    buf_add (key, pattern.data, pattern.size - (field.size ? field.size + 2 : 0));
    return field;
}

//  The value is nil if the key is missing or has another type. It is valid until the next call.
static bool
s_look_up (redis_request_t *request, bytes_t pattern, bytes_t element, value_t *value)
{
    *value = bytes_is (pattern, "#") ? value_bytes (element) : value_nil ();
    if (!s_has_star (pattern))
        return true;
    buf_t *name = request_scratch (request);
    const bytes_t field = s_expand (pattern, element, name), key = buf_bytes (name);
    if (!elements_check_buffer (request, name) || !request_spend (request, S_LOOKUP_WORK))
        return false;
    grid_request_t read = { OP_GET, request_map (request), key, true, value_nil (), NULL };
    reply_t reply;
    if (field.size)
        read = collection_record (request, COLLECTION_HGET, key, &field, 1, request_words (request));
    if (!request_load_key (request, key) || !request_call (request, &read, &reply))
        return request_fail (request, REDIS_OOM);
    if (reply.status == ZGRID_NOTFOUND || reply.status == ZGRID_WRONGTYPE)
        return true;
    if (reply.value.kind == VALUE_BYTES
        && (field.size || !request_is_unswept_hash (request, reply.value.bytes)))
        *value = reply.value;
    return collection_has_result (request, &reply);
}

//  Accounts for a value that was just added to a buffer.
static bool
s_check_added (const sort_t *self, const buf_t *buffer, bytes_t value)
{
    return elements_check_buffer (self->request, buffer)
           && request_spend (self->request, 1 + (int64_t) (value.size / S_BYTES_PER_WORK));
}

//  ------------------------------------------------------------------------------------------------
//  Sorting

static bool
s_parse_weight (const sort_t *self, bytes_t text, double *weight)
{
    return element_parse_number (text, weight)
           || request_fail (self->request, "ERR One or more scores can't be converted into double");
}

static bool
s_check_numbers (const sort_t *self)
{
    bytes_t value;
    double number;
    for (size_t offset = 0; elements_next (&self->elements, &offset, &value, &number);)
        if (!s_parse_weight (self, value, &number))
            return false;
    return true;
}

static bool
s_add_weight (const sort_t *self, bytes_t element, buf_t *weighted)
{
    value_t weight;
    double number = 0;
    if (!s_look_up (self->request, *self->by, element, &weight)
        || (!self->is_alpha && !s_parse_weight (self, weight.bytes, &number)))
        return false;
    wire_add_bytes (weighted, element);
    if (!self->is_alpha)
        wire_add_real (weighted, number);
    else if (weight.kind == VALUE_NIL)
        wire_add_nil (weighted);
    else
        wire_add_bytes (weighted, weight.bytes);
    return s_check_added (self, weighted, weight.bytes);
}

static bool
s_add_weights (sort_t *self)
{
    buf_t weighted = BUF_INIT;
    bool added = true;
    bytes_t value;
    double unused;
    for (size_t offset = 0; added && elements_next (&self->elements, &offset, &value, &unused);)
        added = s_add_weight (self, value, &weighted);
    buf_discard (&self->elements.values);
    self->elements.values = weighted;
    self->has_weights = true;
    return added;
}

static bool
s_sort_by (sort_t *self, element_order_t order)
{
    return element_sort (&self->elements.values, order, self->is_descending)
           || request_fail (self->request, REDIS_OOM);
}

//  Reads and sorts the elements, and clamps the offset and the limit.
static bool
s_sort (sort_t *self)
{
    element_source_t source;
    if (!elements_open (self->request, request_arg (self->request, 1), &source))
        return false;
    self->offset = self->offset < 0 ? 0 : (int64_t) sooner ((uint64_t) self->offset, source.count);
    if (self->limit < 0 || self->limit > source.count - self->offset)
        self->limit = source.count - self->offset;
    bool is_range = self->keeps_order && source.type != COLLECTION_SET;
    if (is_range) {
        int64_t after = source.count - self->offset - self->limit;
        source.first = (uint32_t) (self->is_descending ? after : self->offset);
        source.count = (uint32_t) self->limit;
        self->offset = 0;
    }
    elements_begin (&self->elements, self->request, false, !self->names_keys);
    if (!request_spend (self->request, (int64_t) source.count * S_SORT_WORK)
        || !elements_append_source (&self->elements, &source))
        return false;
    if (is_range)
        return s_sort_by (self, ORDER_BY_POSITION);
    //  A set has no order to keep. Redis sorts it alphabetically too if the result must be repeatable.
    if (self->keeps_order || (self->is_alpha && !self->by))
        return s_sort_by (self, ORDER_BY_VALUE);
    if (!self->by)
        return s_check_numbers (self) && s_sort_by (self, ORDER_BY_NUMBER);
    return s_add_weights (self) && s_sort_by (self, self->is_alpha ? ORDER_BY_LABEL : ORDER_BY_SCORE);
}

//  ------------------------------------------------------------------------------------------------
//  The result

static bool
s_add_output (sort_t *self, bytes_t element)
{
    const bytes_t *patterns = (const bytes_t *) (void *) self->gets.data;
    for (size_t get = 0; get < self->gets.size / sizeof *patterns; get++) {
        value_t value;
        if (!s_look_up (self->request, patterns[get], element, &value))
            return false;
        if (value.kind == VALUE_NIL && !self->destination)
            wire_add_nil (&self->output);
        else
            wire_add_bytes (&self->output, value.bytes);
        self->output.failed |= ++self->output_count > UINT32_MAX;
        if (!s_check_added (self, &self->output, value.bytes))
            return false;
    }
    return true;
}

//  The sorted elements are returned to the system while the output grows.
static bool
s_collect (sort_t *self)
{
    const buf_t *sorted = &self->elements.values;
    mp_reader_t reader = mp_of (buf_bytes (sorted));
    size_t released = 0;
    bytes_t element;
    (void) buf_reserve (&self->output, sorted->size); // A failure shows when something is added
    for (int64_t at = 0; at < self->offset + self->limit && !mp_at_end (&reader); at++) {
        if (!mp_bytes (&reader, &element) || (self->has_weights && !mp_skip (&reader)))
            break;
        if (at >= self->offset && !s_add_output (self, element))
            return false;
        size_t used = (size_t) (reader.at - sorted->data);
        if (used - released >= S_RELEASE_BYTES) {
            mem_release_within (sorted->data + released, used - released, sorted->data, used);
            released = used;
        }
    }
    return true;
}

static void
s_finish (sort_t *self)
{
    redis_request_t *request = self->request;
    if (self->destination) {
        packer_t list = { COLLECTION_LIST, self->output, .count = (uint32_t) self->output_count };
        self->output = (buf_t) BUF_INIT;
        if (replacement_store (request, *self->destination, LOG_CAUSE_SORT, &list))
            request_int (request, list.count);
        return;
    }
    mp_reader_t reader = mp_of (buf_bytes (&self->output));
    resp_write_array (request_writer (request), self->output_count);
    for (uint64_t at = 0; at < self->output_count; at++)
        collection_write_next (request_writer (request), &reader);
    request_done (request);
}

void
cmd_sort (redis_request_t *request)
{
    sort_t self = { request, .limit = -1 };
    bool has_result = s_read_options (&self) && combined_enter (request) && s_sort (&self)
                      && s_collect (&self);
    elements_clear (&self.elements);
    buf_clear (&self.gets);
    if (has_result)
        s_finish (&self);
    buf_discard (&self.output);
}
