//  mirror_locks: the locks in the target that admit one mirror for each map; see mirror_impl.h.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>

#include "mirror_impl.h"

static constexpr uint64_t RENEW_INTERVAL_MS = 500;

static constexpr unsigned DOUBLINGS_MAX = 3;
#define FINISH_LOCK_PREFIX "\xff" // No map's name starts with this byte

//  Locks are renewed between steps. If those take too long for a distant or slow target, the mirror would
//  lose its lock in every attempt, so each loss doubles the lease.
static uint32_t
s_lease (const mirror_session_t *session)
{
    return MIRROR_LEASE_MS << session->lease_doublings;
}

//  `--finish` holds a second lock, so that a running mirror can tell it from a rival. That lock is left to
//  expire, which also covers the time in which the target takes over.
static int
s_take_finish_lock (mirror_map_t *map, uint32_t lease_ms)
{
    zgrid_client_t *client = map->session->target_client;
    char name[1 + TARGET_MAP_MAX];
    snprintf (name, sizeof name, FINISH_LOCK_PREFIX "%s", map->name);
    if (map->finish_token
        && zgrid_client_lease (client, MIRROR_STATE_MAP, zgrid_str (name), map->finish_token, lease_ms)
               == ZGRID_OK)
        return ZGRID_OK;
    return zgrid_client_trylock (client, MIRROR_STATE_MAP, zgrid_str (name), lease_ms, &map->finish_token);
}

bool
mirror_is_being_finished (mirror_map_t *map)
{
    return s_take_finish_lock (map, 1) == ZGRID_LOCKED;
}

static bool
s_fail_lock (mirror_map_t *map, int status)
{
    map->token = 0;
    map->session->lease_doublings += status == ZGRID_NOSUCHLOCK
                                     && map->session->lease_doublings < DOUBLINGS_MAX;
    return copy_fail (&map->session->error, status,
                      status == ZGRID_LOCKED ? "another mirror is writing to map %s"
                                             : "lost the lock on map %s",
                      map->name);
}

bool
mirror_lock (mirror_map_t *map)
{
    mirror_session_t *session = map->session;
    zgrid_client_t *client = session->target_client;
    zgrid_bytes_t key = zgrid_str (map->name);
    if (session->config->finish)
        (void) s_take_finish_lock (map, s_lease (session)); // Without it, another mirror only warns
    int status = map->token
                     ? zgrid_client_lease (client, MIRROR_STATE_MAP, key, map->token, s_lease (session))
                     : ZGRID_NOSUCHLOCK;
    if (status == ZGRID_NOSUCHLOCK)
        status = zgrid_client_trylock (client, MIRROR_STATE_MAP, key, s_lease (session), &map->token);
    return status == ZGRID_LOCKED ? s_fail_lock (map, status) : mirror_state_check (&session->target, status);
}

//  If this fails, the lock expires.
void
mirror_unlock (mirror_map_t *map)
{
    if (map->token)
        (void) zgrid_client_unlock (map->session->target_client, MIRROR_STATE_MAP, zgrid_str (map->name),
                                    map->token);
    map->token = 0;
}

static bool
s_add_request (mirror_session_t *session, const char *op, const char *prefix, const char *map, uint64_t token)
{
    char name[1 + TARGET_MAP_MAX], number[24];
    snprintf (name, sizeof name, "%s%s", prefix, map);
    snprintf (number, sizeof number, "%" PRIu64, token);
    zgrid_bytes_t key = zgrid_str (name), value = zgrid_str (number);
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.ttl_ms = s_lease (session); // UNLOCK ignores it
    return !token
           || zgrid_pipeline_call (session->renewals, op, MIRROR_STATE_MAP, &key, &value, &options) >= 0;
}

//  Sends a request for each lock. The replies for the maps' own locks come first.
static bool
s_send_to_all (mirror_session_t *session, const char *op, bool includes_finish)
{
    bool good = true;
    zgrid_pipeline_reset (session->renewals);
    for (size_t at = 0; good && at < session->known; at++)
        good = s_add_request (session, op, "", session->maps[at]->name, session->maps[at]->token);
    for (size_t at = 0; good && includes_finish && at < session->known; at++)
        good = s_add_request (session, op, FINISH_LOCK_PREFIX, session->maps[at]->name,
                              session->maps[at]->finish_token);
    if (good && zgrid_pipeline_count (session->renewals))
        (void) zgrid_pipeline_execute (session->renewals, 0); // Each request has its own status
    return good;
}

void
mirror_unlock_all (mirror_session_t *session)
{
    if (session->renewals)
        (void) s_send_to_all (session, "UNLOCK", false);
    for (size_t at = 0; at < session->known; at++)
        session->maps[at]->token = 0;
}

bool
mirror_keep_locks (mirror_session_t *session)
{
    uint64_t now = mirror_now ();
    if (now - session->renewed_at < RENEW_INTERVAL_MS)
        return true;
    if (!s_send_to_all (session, "LEASE", session->config->finish))
        return copy_out_of_memory (&session->error);
    bool good = true;
    for (size_t at = 0, request = 0; at < session->known; at++) {
        mirror_map_t *map = session->maps[at];
        const zgrid_entry_t *reply = map->token ? zgrid_pipeline_entry (session->renewals, request++)
                                                : nullptr;
        if (reply && reply->status == ZGRID_NOSUCHLOCK && !map->is_reserved)
            map->token = 0; // It is from an earlier session
        else if (reply && reply->status != ZGRID_OK)
            good = reply->status == ZGRID_NOSUCHLOCK
                       ? s_fail_lock (map, reply->status)
                       : target_fail (&session->target, reply->status, MIRROR_STATE_MAP, reply->error);
    }
    if (good)
        session->renewed_at = now;
    return good;
}

bool
mirror_keep_lock_for_write (void *map)
{
    mirror_map_t *self = map;
    self->wrote_without_lock |= mirror_now () - self->session->renewed_at >= s_lease (self->session);
    return self->session->error.status == ZGRID_OK && mirror_keep_locks (self->session);
}
