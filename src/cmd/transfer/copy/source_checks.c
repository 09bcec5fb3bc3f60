//  source_checks: see source_checks.h.
//  SPDX-License-Identifier: MPL-2.0
#include "source_checks.h"

#include "base/hash.h"
#include "base/text/text.h"
#include "source_format.h"

void
source_census_add (source_census_t *self, const source_census_t *other)
{
    self->keys += other->keys;
    self->with_ttl += other->with_ttl;
    self->maybe_expired += other->maybe_expired;
    self->hashes_with_field_ttls += other->hashes_with_field_ttls;
}

static uint64_t
s_excess (uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

uint64_t
source_missing_keys (const source_census_t *census, const source_tally_t *tally, uint64_t stored)
{
    uint64_t unlisted = s_excess (s_excess (census->keys, census->maybe_expired), tally->listed);
    //  Keys that expire after they were listed, and keys that are listed twice, could make up for missing
    //  ones. The first do not affect the keys without a TTL, and the second not the size of the target.
    uint64_t found = tally->without_ttl;
    if (stored != SOURCE_NOT_COUNTED && stored + tally->not_stored < found)
        found = stored + tally->not_stored;
    uint64_t permanent = s_excess (s_excess (census->keys, census->with_ttl), found);
    return unlisted > permanent ? unlisted : permanent;
}

static bool
s_is_replica (bytes_t info)
{
    bytes_t role = source_info_field (info, "role");
    return bytes_is (role, "slave") || bytes_is (role, "replica");
}

bool
source_keeps_expired_keys (bytes_t info)
{
    bytes_t paused = source_info_field (info, "paused_actions"); // Only Valkey reports this
    return s_is_replica (info) || (paused.size && !bytes_is (paused, "none"));
}

static bool
s_has_lost_link (bytes_t info)
{
    return s_is_replica (info) && !bytes_is (source_info_field (info, "master_link_status"), "up");
}

bool
source_role_is_same (const source_role_t *self, bytes_t info)
{
    return self->is_replica == s_is_replica (info) && !s_has_lost_link (info)
           && self->replication_id == hash_bytes (source_info_field (info, "master_replid"));
}

//  A primary also gets a new replication ID when its first replica connects and when it frees its backlog.
//  It then clears the previous ID, which it keeps after it has been a replica.
static bool
s_has_only_renewed_id (bytes_t info)
{
    bytes_t previous = source_info_field (info, "master_replid2");
    while (bytes_strip_prefix (&previous, "0"))
        continue;
    return !s_is_replica (info) && previous.size == 0;
}

const char *
source_role_update (source_role_t *self, bytes_t info)
{
    source_role_t now = { true, s_is_replica (info), hash_bytes (source_info_field (info, "master_replid")),
                          hash_bytes (source_info_field (info, "run_id")) };
    if (self->is_known && now.is_replica != self->is_replica)
        return now.is_replica
                   ? "has become a replica, so its data may be replaced; import from the new primary"
                   : "is no longer a replica, so it may have missed writes; check which server has "
                     "the current data";
    if (s_has_lost_link (info))
        return "is a replica whose link to its primary is down, so its data may be out of date; import from "
               "the primary or repair the link, or run REPLICAOF NO ONE if the primary is gone";
    if (self->is_known && now.run_id != self->run_id)
        return "has restarted or is now another server, so it may have lost data; check its keys";
    if (self->is_known && now.replication_id != self->replication_id && !s_has_only_renewed_id (info))
        return "has a new replication ID after a restart or failover, so its data may have been replaced; "
               "check its keys";
    *self = now;
    return NULL;
}

typedef enum { S_PRESENT, S_CONTAINER, S_ABSENT, S_UNKNOWN } s_state_t;

static s_state_t
s_command_state (bytes_t name)
{
    static const struct {
        const char *name;
        s_state_t state;
    } commands[] = {
#define COMMAND(function, name, ...) { name, S_PRESENT },
#define CONTAINER(name, ...) { name, S_CONTAINER },
#define ABSENT(name, ...) { name, S_ABSENT },
#include "redis/protocol/command.def"
    };
    for (size_t at = 0; at < sizeof commands / sizeof *commands; at++)
        if (text_is (name, commands[at].name))
            return commands[at].state;
    return S_UNKNOWN;
}

source_command_support_t
source_command_support (bytes_t name)
{
    static const char *const administrative[] = { "acl",        "bgrewriteaof", "bgsave",    "cluster",
                                                  "commandlog", "config",       "debug",     "failover",
                                                  "latency",    "memory",       "module",    "monitor",
                                                  "psync",      "replconf",     "replicaof", "save",
                                                  "shutdown",   "slaveof",      "slowlog",   "sync" };
    bytes_t sub = name, parent = bytes_cut (&sub, '|');
    //  A container alone counts as supported, because before Redis 7 the statistics do not name subcommands.
    s_state_t state = s_command_state (name);
    if (state == S_PRESENT || state == S_CONTAINER
        || (state == S_UNKNOWN && s_command_state (parent) == S_PRESENT))
        return SOURCE_COMMAND_WORKS;
    for (size_t at = 0; at < sizeof administrative / sizeof *administrative; at++)
        if (text_is (parent, administrative[at]))
            return SOURCE_COMMAND_ADMINISTRATIVE;
    return SOURCE_COMMAND_LACKING;
}
