//  workload: see workload.h.
//  SPDX-License-Identifier: MPL-2.0
#include "workload.h"

#include <stdio.h>
#include <stdlib.h>

#include "data/watches/watch_poll.h"
#include "lib/rig.h"
#include "protocol/slot.h"

#define WORDS_MAX 12

//  One step of a task. In the key and the value, # stands for the number of the repetition and @ for the
//  member's name. A word such as *600 is padded to that many bytes.
typedef struct {
    const char *task;
    op_t op;
    unsigned repetitions;
    const char *map, *key, *value, *options;
} step_t;

static const step_t s_steps[] = {
    { "strings", OP_PUT, 6, "m", "k#", "value#", "" },
    { "strings", OP_PUT, 2, "m", "brief#", "value", "px=700" },
    { "strings", OP_INCR, 1, "m", "counter", NULL, "" },
    { "strings", OP_PEXPIRE, 1, "m", "k1", "90000", "" },
    { "strings", OP_DEL, 1, "m", "k2", NULL, "" },
    { "many", OP_PUT, 60, "m", "many#", "*40", "" },
    { "patch", OP_PUT, 1, "m", "text", "*5000", "" },
    { "patch", OP_SETRANGE, 1, "m", "text", "new", "offset=100" },
    { "patch", OP_APPEND, 1, "m", "text", "end", "" },
    { "large", OP_PUT, 1, "m", "large", "*270000", "" },
    { "destroy", OP_DESTROY, 1, "m", NULL, NULL, "partition=0" },
    { "locks", OP_LOCK, 2, "m", "lock", NULL, "px=900 wait=2000" },
    { "locks", OP_TRYLOCK, 2, "m", "lock#", NULL, "px=60000" },
    { "locks", OP_PUT, 1, "m", "fenced", "value", "fence=7" },
    { "registry", OP_KEEP, 2, "m", "kept#", "value", "px=1500" },
    { "hash", OP_UPDATE, 4, "m", "hash", "HSET field# *700", "" },
    { "hash", OP_UPDATE, 1, "m", "hash", "HDEL field1", "" },
    { "hash", OP_QUERY, 1, "m", "hash", "HGETALL", "" },
    { "zset", OP_UPDATE, 3, "m", "zset", "ZADD # member#", "" },
    { "zset", OP_UPDATE, 1, "m", "zset", "ZPOPMIN", "" },
    { "queue", OP_UPDATE, 4, "m", "queue", "RPUSH job# *700", "" },
    { "queue", OP_TAKE, 2, "m", "queue", NULL, "px=600" },
    { "queue", OP_JOBS, 1, "m", "queue", NULL, "" },
    { "stream", OP_UPDATE, 3, "m", "stream", "XADD * field value#", "" },
    { "stream", OP_QUERY, 1, "m", "stream", "XRANGE - +", "" },
    { "read", OP_GET, 6, "m", "k#", NULL, "" },
    { "read", OP_SCAN, 1, "m", NULL, NULL, "partition=0" },
    { "watch", OP_POLL, 1, "m", NULL, NULL, "partition=0" },
    { "watch", OP_POLL, 1, "m", NULL, NULL, "partition=1" },
    { "backup", OP_BACKUP, 1, "m", "k0", "follow", "ifversion=1" },
    { "backup", OP_BACKUP, 2, "m", "k0", "#", "ifversion=1" },
    { "verify", OP_VERIFY, 3, "m", "k#", "0", "" },
    { "ap-writes", OP_PUT, 4, "ap", "k#", "value#", "px=60000" },
    { "ap-writes", OP_DEL, 1, "ap", "k1", NULL, "" },
    { "ap-map", OP_ADMIN, 1, .value = "map ap mode ap" },
    { "map-limits", OP_ADMIN, 1, .value = "map m max_entries 10 policy lru ttl 5000" },
    { "more-replicas", OP_ADMIN, 1, .value = "set copies 3" },
    { "fewer-voters", OP_ADMIN, 1, .value = "set voters 1" },
    { "drain", OP_ADMIN, 1, .value = "drain @" },
    { "handover", OP_ADMIN, 2, .value = "handover # @" },
    { "learner", OP_ADMIN, 2, .value = "learner # @" },
    { "move", OP_ADMIN, 2, .value = "move # n0 @" },
    { "failover", OP_ADMIN, 1, .value = "failover @" },
    { "rebalance", OP_ADMIN, 1, .value = "rebalance" },
    { "upgrade", OP_ADMIN, 1, .value = "upgrade finish" },
    { "recover", OP_ADMIN, 1, .value = "recover all accept-data-loss" },
    { "force-quorum", OP_ADMIN, 1, .value = "refound accept-data-loss" },
};

#define STEPS (sizeof s_steps / sizeof *s_steps)

const char *
workload_name (uint64_t number)
{
    return s_steps[number % STEPS].task;
}

static void
s_expand (const char *pattern, unsigned repetition, unsigned index, buf_t *out)
{
    for (const char *at = pattern; at && *at; at++) {
        char *end, number[16];
        size_t size = *at == '*' ? strtoul (at + 1, &end, 10) : 0;
        if (size && buf_reserve (out, size)) {
            memset (out->data + out->size, 'x', size);
            out->size += size;
            at = end - 1;
        } else if (*at == '#' || *at == '@') {
            snprintf (number, sizeof number, *at == '#' ? "%u" : "n%u", *at == '#' ? repetition : index);
            buf_add (out, number, strlen (number));
        } else
            buf_add (out, at, 1);
    }
}

static uint32_t
s_split (bytes_t text, bytes_t words[WORDS_MAX])
{
    uint32_t count = 0;
    while (text.size && count < WORDS_MAX)
        words[count++] = bytes_cut (&text, ' ');
    return count;
}

static value_t
s_value (const step_t *step, uint32_t partition, bytes_t text, buf_t *encoded)
{
    if (step->op == OP_POLL) {
        watch_poll_begin (encoded, &(watch_filter_t) { WATCH_PREFIX, bytes_str ("") }, 4096, 0, false);
        watch_poll_add_span (encoded, &(watch_span_t) { .partition = (uint16_t) partition }, 0);
        return value_bytes (buf_bytes (encoded));
    }
    if (step->op != OP_UPDATE && step->op != OP_QUERY)
        return step->value ? value_bytes (text) : value_nil ();
    bytes_t words[WORDS_MAX];
    uint32_t count = s_split (text, words);
    wire_add_array (encoded, count);
    for (uint32_t at = 0; at < count; at++)
        wire_add_bytes (encoded, words[at]);
    return (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (encoded) };
}

static void
s_request (members_t *members, const step_t *step, const fuzz_member_t *member, bytes_t key, bytes_t text)
{
    options_t options = rig_words (step->op, NULL, NULL, step->options).options;
    uint32_t partition = step->key ? slot_partition (slot_of_key (key), MEMBERS_PARTITIONS)
                                   : (uint32_t) options.partition;
    uint8_t random[SESSION_RANDOM] = { (uint8_t) (members->requests % 3) }, session[SESSION_SIZE];
    bool has_result = step->op == OP_INCR || step->op == OP_APPEND || step->op == OP_UPDATE
                      || step->op == OP_LOCK || step->op == OP_TAKE || step->op == OP_KEEP;
    if (has_result && storage_session (member->storage, random, session)) {
        options.given |= OPT_session;
        options.session = value_bytes (bytes_of (session, sizeof session));
    }
    buf_t encoded = BUF_INIT, body = BUF_INIT;
    value_t value = s_value (step, partition, text, &encoded);
    wire_begin (&body);
    wire_request (&body, ++members->requests, step->op, bytes_str (step->map), step->key ? &key : NULL,
                  &value, &options);
    members_request (members, partition, buf_bytes (&body));
    buf_clear (&encoded);
    buf_clear (&body);
}

void
workload_start (members_t *members, const char *name, unsigned index)
{
    //  The last member is rarely the coordinator, so an operator's request has to travel.
    fuzz_member_t *member = members->at + MEMBERS_MAX - 1;
    while (member > members->at && !member->cluster)
        member--;
    for (const step_t *step = s_steps; member->cluster && step < s_steps + STEPS; step++)
        for (unsigned done = 0; done < step->repetitions && strcmp (step->task, name) == 0; done++) {
            buf_t key = BUF_INIT, value = BUF_INIT;
            bytes_t words[WORDS_MAX];
            s_expand (step->key, done, index, &key);
            s_expand (step->value, done, index, &value);
            if (step->op == OP_ADMIN) {
                cluster_admin (member->cluster, words, s_split (buf_bytes (&value), words), members->now);
                member->cluster_due = 0;
            } else
                s_request (members, step, member, buf_bytes (&key), buf_bytes (&value));
            buf_clear (&key);
            buf_clear (&value);
        }
}
