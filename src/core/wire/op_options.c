//  op_options: see op_options.h.
//  SPDX-License-Identifier: MPL-2.0
#include "op_options.h"

#include <stdio.h>

#define S_EXPIRY (OPT_TTLS | OPT_keepttl | OPT_newttl)
#define S_FILTERS (OPT_match | OPT_regex | OPT_type | OPT_prefix)
#define S_CONDITIONS (OPT_nx | OPT_xx | OPT_gt | OPT_lt | OPT_ifversion | OPT_ifeq | OPT_load | OPT_fence)
//  A write that ignored one of these would do something that its sender did not ask for.
#define S_CRITICAL (S_EXPIRY | S_FILTERS | S_CONDITIONS | OPT_delay | OPT_attempts | OPT_offset | OPT_into)

//  `harmless` lists the critical options that cannot change the result of this operation.
#define S_WRITE(honored, harmless)                                                                           \
    {                                                                                                        \
        (honored), S_CRITICAL & ~(uint64_t) ((honored) | (harmless))                                         \
    }
#define S_READ(honored)                                                                                      \
    {                                                                                                        \
        (honored), 0                                                                                         \
    }
#define S_KEY_WRITE(honored, harmless) S_WRITE (OPT_fence | (honored), harmless)
#define S_KEY_READ(honored) S_READ (OPT_fence | OPT_read | (honored))

#define S_TTL (OPT_TTLS | OPT_keepttl)
#define S_LEASE (OPT_ex | OPT_px)
#define S_EXPIRE S_KEY_WRITE (OPT_nx | OPT_xx | OPT_gt | OPT_lt | OPT_type, 0)
#define S_INCR S_KEY_WRITE (S_EXPIRY | OPT_initial, 0)

const op_options_t op_options[OP_LIMIT] = {
    [OP_GET] = S_KEY_READ (OPT_withttl | OPT_track | OPT_watch | OPT_load),
    [OP_PUT] = S_KEY_WRITE (S_TTL | OPT_nx | OPT_xx | OPT_ifversion | OPT_ifeq | OPT_get | OPT_load, 0),
    [OP_DEL] = S_KEY_WRITE (OPT_ifversion | OPT_ifeq, S_EXPIRY | OPT_xx),
    [OP_EXISTS] = S_KEY_READ (OPT_watch),
    [OP_TTL] = S_KEY_READ (OPT_withttl),
    [OP_EXPIRE] = S_EXPIRE,
    [OP_PEXPIRE] = S_EXPIRE,
    [OP_EXPIREAT] = S_EXPIRE,
    [OP_PEXPIREAT] = S_EXPIRE,
    [OP_PERSIST] = S_KEY_WRITE (OPT_type, OPT_xx),
    [OP_TOUCH] = S_KEY_READ (OPT_watch),
    [OP_INCR] = S_INCR,
    [OP_DECR] = S_INCR,
    [OP_INCRBYFLOAT] = S_INCR,
    [OP_GETPUT] = S_KEY_WRITE (S_TTL, 0),
    [OP_GETDEL] = S_KEY_WRITE (0, S_EXPIRY | OPT_xx),
    [OP_CAS] = S_KEY_WRITE (S_TTL | OPT_ifeq | OPT_ifversion, 0),
    [OP_APPEND] = S_KEY_WRITE (S_TTL, 0),
    [OP_SCAN] = S_READ (OPT_read | OPT_partition | OPT_cursor | OPT_count | OPT_match | OPT_regex | OPT_type
                        | OPT_withvalues),
    [OP_SIZE] = S_READ (OPT_read | OPT_partition | OPT_withttl | OPT_nodes),
    [OP_DESTROY] = S_WRITE (OPT_partition | OPT_locks, S_EXPIRY),
    [OP_HELLO] = S_READ (OPT_views | OPT_events),
    [OP_ROUTES] = S_READ (0),
    [OP_PING] = S_READ (0),
    [OP_STATS] = S_READ (OPT_count),
    [OP_WITH] = S_WRITE (0, 0), // Its options are meant for the records after it, which may be writes
    [OP_CLUSTER] = S_READ (0),
    [OP_ADMIN] = S_WRITE (0, 0),
    [OP_LOCK] = S_WRITE (S_LEASE | OPT_wait, OPT_nx | OPT_keepttl),
    [OP_TRYLOCK] = S_WRITE (S_LEASE, OPT_nx | OPT_keepttl),
    //  These two check the holder's token anyway.
    [OP_UNLOCK] = S_WRITE (0, S_EXPIRY | OPT_xx | OPT_fence),
    [OP_LEASE] = S_WRITE (S_LEASE, OPT_xx | OPT_fence),
    [OP_PUBLISH] = S_WRITE (0, S_EXPIRY),
    [OP_CHANNELS] = S_READ (0),
    [OP_NUMSUB] = S_READ (0),
    [OP_NUMPAT] = S_READ (0),
    [OP_EXEC] = S_KEY_WRITE (0, 0),
    [OP_SETRANGE] = S_KEY_WRITE (OPT_offset | OPT_keepttl, 0),
    [OP_RENAME] = S_KEY_WRITE (OPT_nx | OPT_into | OPT_keepttl, 0),
    [OP_COPY] = S_KEY_WRITE (OPT_nx | OPT_into | OPT_keepttl, 0),
    [OP_IDLE] = S_KEY_READ (0),
    [OP_BACKUP] = S_READ (OPT_read | OPT_ifversion),
    [OP_RESTORE] = S_KEY_WRITE (OPT_px | OPT_pxat, 0),
    [OP_CHANGES] = S_READ (OPT_prefix | OPT_snapshot | OPT_wait | OPT_count | OPT_checkpoints | OPT_elements
                           | OPT_release),
    [OP_TRANSACT] = S_WRITE (OPT_fence, 0),
    [OP_POLL] = S_READ (OPT_partition | OPT_wait | OPT_count),
    [OP_BARRIER] = S_READ (OPT_read | OPT_ifversion),
    [OP_QUERY] = S_KEY_READ (OPT_ifversion | OPT_track | OPT_asof),
    [OP_UPDATE] = S_KEY_WRITE (S_TTL | OPT_ifversion | OPT_queue | OPT_delay, 0),
    [OP_TAKE] = S_KEY_WRITE (S_LEASE | OPT_attempts, OPT_xx | OPT_keepttl),
    [OP_ACK] = S_KEY_WRITE (S_LEASE | OPT_release | OPT_delay | OPT_unseen, OPT_keepttl),
    [OP_WAIT] = S_KEY_READ (OPT_wait | OPT_ifversion),
    [OP_RUN] = S_WRITE (OPT_read, 0),
    [OP_JOBS] = S_KEY_READ (0),
    [OP_VERIFY] = S_READ (0),
    [OP_BYE] = S_WRITE (OPT_partition, 0),
    [OP_SEQUENCE] = S_WRITE (0, 0),
    [OP_RELEASE] = S_WRITE (OPT_wait, 0),
    [OP_REQUEUE] = S_KEY_WRITE (OPT_count, 0),
    [OP_HELD] = S_WRITE (0, 0),
    [OP_PREVIEW] = S_WRITE (0, 0),
    [OP_CLAIM] = S_WRITE (OPT_px | OPT_release, 0),
    [OP_OUTCOME] = S_WRITE (0, 0),
};

_Static_assert(OP_LIMIT == OP_OUTCOME + 1, "add a row for the new operation above, and name it here");

bool
op_options_ignore (unsigned op, options_t *options, uint64_t unused, const char **why)
{
    static _Thread_local char s_why[WIRE_ERROR_MAX];
    //  The C client of release 0.3 lists newttl in `must` even if a program reuses its options for a read.
    uint64_t required = options->given & OPT_must ? options->required & ~(uint64_t) OPT_newttl : 0;
    unused &= options->given;
    uint64_t refused = unused & (op_options[op].refused | required);
    if (refused) {
        snprintf (s_why, sizeof s_why, "%s cannot use the option %s%s", op_info (op)->name,
                  option_name (refused), refused & op_options[op].honored ? " here" : "");
        *why = s_why;
        return false;
    }
    options->given &= ~unused;
    options->ignored |= unused;
    return true;
}

void
op_options_report (const request_t *request, const options_t *options, buf_t *out, size_t from)
{
    buf_t names = BUF_INIT;
    options_list_ignored (request->options, options, &names);
    wire_add_ignored (out, from, request->id, buf_bytes (&names));
    buf_clear (&names);
}
