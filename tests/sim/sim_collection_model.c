//  sim_collection_model: see sim_collection_model.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_collection_model.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/hash.h"
#include "protocol/status.h"

#define S_ELEMENT_MAX 80000
#define S_FIELDS 700
#define S_SCORES 50

static const struct {
    const char *name;
    collection_type_t type;
} s_keys[MODEL_KEYS] = { { "queue", COLLECTION_LIST },
                         { "list", COLLECTION_LIST },
                         { "hash", COLLECTION_HASH },
                         { "schedule", COLLECTION_ZSET },
                         { "stream", COLLECTION_STREAM } };

bytes_t
model_key_name (uint32_t key)
{
    return bytes_str (s_keys[key].name);
}

collection_type_t
model_key_type (uint32_t key)
{
    return s_keys[key].type;
}

//  Elements sort like their IDs. The result is valid until the next call.
static bytes_t
s_content (uint32_t id, uint32_t size)
{
    static char content[S_ELEMENT_MAX];
    assert (size >= 8 && size < sizeof content);
    snprintf (content, sizeof content, "%08" PRIu32, id);
    memset (content + 8, 'a' + (int) (id % 26), size - 8);
    return bytes_of (content, size);
}

static uint32_t
s_label (collection_type_t type, uint32_t id)
{
    return type == COLLECTION_HASH ? id % S_FIELDS : (uint32_t) (hash_mix (id) % S_SCORES);
}

//  ------------------------------------------------------------------------------------------------
//  Requests

typedef struct {
    buf_t encoded;
    uint32_t count;
} s_words_t;

static void
s_add_bytes (s_words_t *words, bytes_t word)
{
    wire_add_bytes (&words->encoded, word);
    words->count++;
}

static void
s_add_word (s_words_t *words, const char *word)
{
    s_add_bytes (words, bytes_str (word));
}

static void
s_add_number (s_words_t *words, int64_t number)
{
    char text[24];
    snprintf (text, sizeof text, "%" PRId64, number);
    s_add_word (words, text);
}

static const char *
s_command (const step_t *step)
{
    static const char *const names[][COLLECTION_STREAM + 1] = {
        [STEP_ADD] = { NULL, "HSET", "LPUSH", NULL, "ZADD", "XADD" },
        [STEP_POP] = { NULL, "HDEL", "LPOP", NULL, "ZPOPMIN", "XTRIM" },
        [STEP_TRIM] = { NULL, "HDEL", "LTRIM", NULL, "ZREMRANGEBYRANK", "XTRIM" },
        [STEP_LENGTH] = { NULL, "HLEN", "LLEN", NULL, "ZCARD", "XLEN" },
        [STEP_READ] = { NULL, "HGETALL", "LRANGE", NULL, "ZRANGE", "XRANGE" }
    };
    collection_type_t type = model_key_type (step->key);
    step_kind_t kind = step->kind == STEP_TAKE ? STEP_POP : step->kind;
    if (step->back && type == COLLECTION_LIST && kind <= STEP_POP)
        return kind == STEP_ADD ? "RPUSH" : "RPOP";
    return step->back && type == COLLECTION_ZSET && kind == STEP_POP ? "ZPOPMAX" : names[kind][type];
}

static void
s_add_elements (s_words_t *words, const step_t *step, collection_type_t type)
{
    if (type == COLLECTION_STREAM) {
        s_add_word (words, "1-*");
        s_add_word (words, "field");
    }
    for (uint32_t id = step->first; id < step->first + step->count; id++) {
        if (type == COLLECTION_HASH || type == COLLECTION_ZSET)
            s_add_number (words, s_label (type, id));
        s_add_bytes (words, s_content (id, step->size));
    }
}

static void
s_add_removal (s_words_t *words, const step_t *step, collection_type_t type)
{
    if (type == COLLECTION_HASH)
        for (uint32_t at = 0; at < step->count; at++)
            s_add_number (words, step->first + at);
    else if (type == COLLECTION_STREAM) {
        s_add_word (words, "MAXLEN");
        s_add_number (words, step->count);
    } else if (step->kind == STEP_POP)
        s_add_number (words, step->count);
    else {
        s_add_number (words, step->first);
        s_add_number (words, step->first + step->count - 1);
    }
}

static void
s_encode_words (const step_t *step, buf_t *tree)
{
    collection_type_t type = model_key_type (step->key);
    s_words_t words = { .encoded = BUF_INIT };
    s_add_word (&words, s_command (step));
    if (step->kind == STEP_ADD)
        s_add_elements (&words, step, type);
    else if (step->kind <= STEP_TRIM)
        s_add_removal (&words, step, type);
    else if (step->kind == STEP_READ && type != COLLECTION_HASH) {
        s_add_word (&words, type == COLLECTION_STREAM ? "-" : "0");
        s_add_word (&words, type == COLLECTION_STREAM ? "+" : "-1");
        if (type == COLLECTION_ZSET)
            s_add_word (&words, "WITHSCORES");
    }
    wire_add_array (tree, words.count);
    buf_add (tree, words.encoded.data, words.encoded.size);
    buf_clear (&words.encoded);
}

static bytes_t
s_receipt (uint64_t receipt, char text[MODEL_RECEIPT_SIZE])
{
    snprintf (text, MODEL_RECEIPT_SIZE, "%016" PRIx64, receipt);
    return bytes_str (text);
}

void
step_encode (const step_t *step, uint64_t id, options_t options, buf_t *out)
{
    static const op_t ops[] = { OP_UPDATE,  OP_UPDATE, OP_UPDATE, OP_QUERY, OP_QUERY, OP_DEL,
                                OP_PEXPIRE, OP_TAKE,   OP_ACK,    OP_ACK,   OP_ACK,   OP_DESTROY };
    op_t op = ops[step->kind];
    bytes_t key = model_key_name (step->key);
    buf_t tree = BUF_INIT;
    char receipt[MODEL_RECEIPT_SIZE];
    value_t value = op == OP_TAKE  ? value_bytes (bytes_str (s_command (step)))
                    : op == OP_ACK ? value_bytes (s_receipt (step->receipt, receipt))
                                   : value_int (step->ttl);
    if (step->kind <= STEP_READ) {
        s_encode_words (step, &tree);
        value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) };
    }
    options.given |= step->kind == STEP_TAKE || step->kind == STEP_EXTEND ? OPT_px
                     : step->kind == STEP_RELEASE                         ? OPT_release
                     : step->kind == STEP_DESTROY                         ? OPT_partition
                                                                          : 0;
    options.time = step->ttl;
    options.partition = step->partition;
    wire_request (out, id, op, bytes_str (MODEL_MAP), op == OP_DESTROY ? NULL : &key,
                  op == OP_DEL || op == OP_DESTROY ? NULL : &value, &options);
    buf_clear (&tree);
}

//  ------------------------------------------------------------------------------------------------
//  Digests. They cover the status and the scalars of a result, but not how these are nested.

typedef struct {
    uint64_t sum;
    uint64_t scalars;
    uint64_t previous;
    bool is_unordered; // The result consists of pairs in any order
} s_digest_t;

static s_digest_t
s_begin_digest (const step_t *step)
{
    return (s_digest_t) { .is_unordered = step->kind == STEP_READ
                                          && model_key_type (step->key) == COLLECTION_HASH };
}

static void
s_mix (s_digest_t *digest, uint64_t scalar)
{
    if (!digest->is_unordered)
        digest->sum = hash_mix (digest->sum + scalar + 1);
    else if (digest->scalars++ % 2)
        digest->sum += hash_mix (hash_mix (digest->previous) + scalar);
    digest->previous = scalar;
}

static void
s_mix_label (s_digest_t *digest, const char *prefix, uint32_t label)
{
    char text[24];
    snprintf (text, sizeof text, "%s%" PRIu32, prefix, label);
    s_mix (digest, hash_bytes (bytes_str (text)));
}

static void
s_mix_element (s_digest_t *digest, collection_type_t type, const element_t *element)
{
    if (type == COLLECTION_HASH || type == COLLECTION_STREAM)
        s_mix_label (digest, type == COLLECTION_STREAM ? "1-" : "", element->label);
    if (type == COLLECTION_STREAM)
        s_mix (digest, hash_bytes (bytes_str ("field")));
    s_mix (digest, element->digest);
    if (type == COLLECTION_ZSET)
        s_mix (digest, element->label);
}

uint64_t
step_digest (const step_t *step, const reply_t *reply)
{
    s_digest_t digest = s_begin_digest (step);
    bool has_result = reply->status == ZGRID_OK && step->kind != STEP_DELETE && step->kind != STEP_EXPIRE;
    mp_reader_t reader = mp_of (reply->value.bytes);
    mp_token_t token;
    if (has_result && reply->value.kind == VALUE_INT)
        s_mix (&digest, (uint64_t) reply->value.integer);
    if (has_result && reply->value.kind == VALUE_BYTES)
        s_mix (&digest, hash_bytes (reply->value.bytes));
    while (has_result && reply->value.kind == VALUE_TREE && mp_next (&reader, &token))
        if (token.kind != MP_ARRAY && token.kind != MP_NIL)
            s_mix (&digest, token.kind == MP_BYTES  ? hash_bytes (token.bytes)
                            : token.kind == MP_REAL ? (uint64_t) token.real
                                                    : (uint64_t) token.integer);
    return digest.sum + reply->status;
}

//  ------------------------------------------------------------------------------------------------
//  Execution

static bool
s_exists (const model_key_t *key)
{
    return key->count || key->appended;
}

static void
s_remove (model_key_t *key, uint32_t first, uint32_t count)
{
    first = first < key->count ? first : key->count;
    count = count < key->count - first ? count : key->count - first;
    key->count -= count;
    memmove (key->elements + first, key->elements + first + count, (key->count - first) * sizeof (element_t));
    key->expires = key->expires && s_exists (key);
}

static void
s_delete (model_key_t *key)
{
    key->appended = 0;
    s_remove (key, 0, key->count);
}

//  Counts the returned jobs at one end that were first taken earlier. Pushes may have come between them, and
//  then the result depends on which ones are examined, so this probes the same ranks as the server.
static uint32_t
s_count_earlier (const model_key_t *key, bool back, uint32_t taken)
{
    uint32_t count = 0;
    for (uint32_t end = key->count; count < end;) {
        uint32_t probe = 3 * count < end ? 2 * count : (count + end) / 2;
        uint32_t other = key->elements[back ? key->count - 1 - probe : probe].taken;
        if (other && other < taken)
            count = probe + 1;
        else
            end = probe;
    }
    return count;
}

//  Hashes are kept in the order of their fields, like sorted sets in that of their scores.
static void
s_insert (model_key_t *key, collection_type_t type, bool back, element_t element)
{
    uint32_t earlier = type == COLLECTION_LIST ? s_count_earlier (key, back, element.taken) : 0;
    uint32_t at = back || type != COLLECTION_LIST ? key->count - earlier : earlier;
    const element_t *elements = key->elements;
    while (at && type != COLLECTION_LIST
           && (elements[at - 1].label > element.label
               || (type == COLLECTION_ZSET && elements[at - 1].label == element.label
                   && elements[at - 1].id > element.id)))
        at--;
    if (type == COLLECTION_HASH && at && elements[at - 1].label == element.label) {
        key->elements[at - 1] = element;
        return;
    }
    assert (key->count < MODEL_ELEMENTS_MAX);
    memmove (key->elements + at + 1, key->elements + at, (key->count++ - at) * sizeof element);
    key->elements[at] = element;
}

static void
s_add (model_key_t *key, const step_t *step, s_digest_t *digest)
{
    collection_type_t type = model_key_type (step->key);
    uint32_t before = key->count;
    for (uint32_t id = step->first; id < step->first + step->count; id++) {
        uint32_t label = type == COLLECTION_STREAM ? key->appended++ : s_label (type, id);
        s_insert (key, type, step->back,
                  (element_t) { id, step->size, label, 0, hash_bytes (s_content (id, step->size)) });
    }
    if (type == COLLECTION_STREAM)
        s_mix_label (digest, "1-", key->appended - 1);
    else
        s_mix (digest, type == COLLECTION_LIST ? key->count : key->count - before);
}

static element_t
s_pop (model_key_t *key, const step_t *step, s_digest_t *digest)
{
    uint32_t at = step->back ? key->count - 1 : 0;
    element_t element = key->elements[at];
    s_mix_element (digest, model_key_type (step->key), &element);
    s_remove (key, at, 1);
    return element;
}

static void
s_shorten (model_key_t *key, const step_t *step, s_digest_t *digest)
{
    collection_type_t type = model_key_type (step->key);
    uint32_t before = key->count;
    if (step->kind == STEP_POP && (type == COLLECTION_LIST || type == COLLECTION_ZSET)) {
        for (uint32_t left = step->count; left && key->count; left--)
            s_pop (key, step, digest);
        return;
    }
    if (type == COLLECTION_LIST) {
        s_remove (key, 0, step->first);
        s_remove (key, step->count, key->count);
    } else if (type == COLLECTION_ZSET)
        s_remove (key, step->first, step->count);
    else if (type == COLLECTION_STREAM && key->count > step->count)
        s_remove (key, 0, key->count - step->count);
    for (uint32_t at = key->count; type == COLLECTION_HASH && at--;)
        if (key->elements[at].label - step->first < step->count)
            s_remove (key, at, 1);
    s_mix (digest, type == COLLECTION_LIST ? hash_bytes (bytes_str ("OK")) : before - key->count);
}

model_lease_t *
model_find_lease (collection_model_t *self, const step_t *step)
{
    for (uint32_t at = 0; at < self->leases_count; at++)
        if (self->leases[at].take.key == step->key && self->leases[at].take.receipt == step->receipt)
            return &self->leases[at];
    return NULL;
}

bool
model_has_taken_jobs (const collection_model_t *self, uint32_t key)
{
    for (uint32_t at = 0; at < self->leases_count; at++)
        if (self->leases[at].take.key == key)
            return true;
    for (uint32_t at = 0; at < self->keys[key].count; at++)
        if (self->keys[key].elements[at].taken)
            return true;
    return false;
}

static bool
s_take (collection_model_t *self, const step_t *step, s_digest_t *digest)
{
    model_key_t *key = &self->keys[step->key];
    char receipt[MODEL_RECEIPT_SIZE];
    if (key->count == 0)
        return false;
    assert (self->leases_count < MODEL_LEASES_MAX);
    s_mix (digest, hash_bytes (s_receipt (step->receipt, receipt)));
    element_t job = s_pop (key, step, digest);
    job.taken = job.taken ? job.taken : ++self->takes;
    self->leases[self->leases_count++] = (model_lease_t) { *step, job };
    return true;
}

static bool
s_acknowledge (collection_model_t *self, const step_t *step)
{
    model_lease_t *lease = model_find_lease (self, step);
    if (!lease)
        return false;
    if (step->kind == STEP_RELEASE)
        s_insert (&self->keys[lease->take.key], model_key_type (lease->take.key), lease->take.back,
                  lease->element);
    if (step->kind == STEP_EXTEND)
        lease->take.ends_at = step->ends_at;
    else
        *lease = self->leases[--self->leases_count];
    return true;
}

//  `keys` has a bit for each key. Returns true if they had any lease.
static bool
s_discard_leases (collection_model_t *self, uint32_t keys)
{
    uint32_t before = self->leases_count;
    for (uint32_t at = before; at--;)
        if (keys >> self->leases[at].take.key & 1)
            self->leases[at] = self->leases[--self->leases_count];
    return self->leases_count < before;
}

static void
s_destroy (collection_model_t *self, const step_t *step, s_digest_t *digest)
{
    uint32_t count = 0;
    for (uint32_t key = 0; key < MODEL_KEYS; key++)
        if (step->keys >> key & 1) {
            count += s_exists (&self->keys[key]);
            s_delete (&self->keys[key]);
        }
    (void) s_discard_leases (self, step->keys);
    s_mix (digest, count);
}

uint64_t
model_apply (collection_model_t *self, const step_t *step)
{
    model_key_t *key = &self->keys[step->key];
    s_digest_t digest = s_begin_digest (step);
    bool found = true;
    switch (step->kind) {
        case STEP_ADD:
            s_add (key, step, &digest);
            break;
        case STEP_POP:
        case STEP_TRIM:
            s_shorten (key, step, &digest);
            break;
        case STEP_LENGTH:
            s_mix (&digest, key->count);
            break;
        case STEP_READ:
            for (uint32_t at = 0; at < key->count; at++)
                s_mix_element (&digest, model_key_type (step->key), &key->elements[at]);
            break;
        case STEP_DELETE:
            found = s_exists (key);
            s_delete (key);
            if (model_key_type (step->key) == COLLECTION_LIST) // A queue's leased jobs go with it
                found |= s_discard_leases (self, 1U << step->key);
            break;
        case STEP_EXPIRE:
            found = key->expires = s_exists (key);
            key->ends_at = step->ends_at;
            break;
        case STEP_TAKE:
            found = s_take (self, step, &digest);
            break;
        case STEP_DESTROY:
            s_destroy (self, step, &digest);
            break;
        default:
            found = s_acknowledge (self, step);
    }
    return digest.sum + (found ? ZGRID_OK : ZGRID_NOTFOUND);
}
