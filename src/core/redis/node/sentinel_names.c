//  sentinel_names: see sentinel_names.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sentinel_names.h"

//  Spaces separate the fields of an event, so a name with spaces could give other clients a false address.
bool
sentinel_name_is_valid (bytes_t name)
{
    for (size_t at = 0; at < name.size; at++)
        if (name.data[at] <= ' ' || name.data[at] > '~')
            return false;
    return name.size <= SENTINEL_NAME_MAX;
}

bool
sentinel_is_event_name (subscription_kind_t kind, bytes_t name)
{
    static const char *const names[] = { SENTINEL_SWITCH_CHANNEL,
                                         "switch-master",
                                         "+slave",
                                         "+sentinel",
                                         "+sdown",
                                         "-sdown",
                                         "[-+]sdown",
                                         "[-+]odown",
                                         "+reboot",
                                         "+slave-reconf-done",
                                         "+replica-reconf-done" };
    for (size_t at = 0; kind != SUBSCRIPTION_SHARD && at < sizeof names / sizeof *names; at++)
        if (bytes_equal (name, bytes_str (names[at])))
            return true;
    return false;
}
