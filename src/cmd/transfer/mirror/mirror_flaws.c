//  mirror_flaws: see mirror_flaws.h.
//  SPDX-License-Identifier: MPL-2.0
#include "mirror_flaws.h"

#include "mirror_state.h"

static const struct {
    char prefix[MIRROR_PREFIX_SIZE];
    const char *why;
} s_flaws[MIRROR_FLAWS] = {
    [MIRROR_LOST_KEYS] = { "\xfflost", "the target has evicted or deleted some of its keys" },
    [MIRROR_DESTROYED] = { "\xffgone", "`zgrid destroy` has deleted its keys in the target" },
    [MIRROR_DIVIDED] = { "\xffpart", "the source's upgrade was not finished when the mirror started" },
    [MIRROR_LEFT_OUT] = { "\xffleft", nullptr },
};

static zgrid_bytes_t
s_key (mirror_record_key_t room, const char *map, mirror_flaw_t flaw)
{
    bytes_t key = mirror_record_key (room, s_flaws[flaw].prefix, map);
    return (zgrid_bytes_t) { key.data, key.size };
}

bool
mirror_flaws_set (copy_target_t *target, const char *map, mirror_flaw_t flaw, bool is_present)
{
    mirror_record_key_t room;
    zgrid_bytes_t key = s_key (room, map, flaw);
    int status = is_present ? zgrid_client_put (target->client, MIRROR_STATE_MAP, key, zgrid_str (""),
                                                nullptr, nullptr)
                            : zgrid_client_del (target->client, MIRROR_STATE_MAP, key, nullptr, nullptr);
    return status == ZGRID_NOTFOUND || mirror_state_check (target, status);
}

int
mirror_flaws_set_destroyed (zgrid_client_t *client, const char *map, bool is_present)
{
    mirror_record_key_t room;
    zgrid_bytes_t key = s_key (room, map, MIRROR_DESTROYED);
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.if_absent = true;
    return is_present ? zgrid_client_put (client, MIRROR_STATE_MAP, key, zgrid_str (""), &options, nullptr)
                      : zgrid_client_del (client, MIRROR_STATE_MAP, key, nullptr, nullptr);
}

bool
mirror_flaws_find (copy_target_t *target, const char *map, const char **why)
{
    *why = nullptr;
    for (mirror_flaw_t flaw = 0; !*why && flaw < MIRROR_LEFT_OUT; flaw++) {
        mirror_record_key_t room;
        zgrid_bytes_t key = s_key (room, map, flaw);
        int status = zgrid_client_call (target->client, "EXISTS", MIRROR_STATE_MAP, &key, nullptr, nullptr,
                                        nullptr);
        if (status != ZGRID_NOTFOUND && !mirror_state_check (target, status))
            return false;
        *why = status == ZGRID_OK ? s_flaws[flaw].why : nullptr;
    }
    return true;
}

const char *
mirror_flaws_left_out (bytes_t key)
{
    return mirror_record_map (key, s_flaws[MIRROR_LEFT_OUT].prefix);
}
