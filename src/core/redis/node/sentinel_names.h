//  sentinel_names: the master name and the channel names that Sentinel clients use.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SENTINEL_NAMES_H_INCLUDED
#define SENTINEL_NAMES_H_INCLUDED

#include "redis/notifications/subscriptions.h"

#define SENTINEL_SUBSCRIPTIONS_MAX 128 // Of one connection to a Sentinel

#define SENTINEL_SWITCH_CHANNEL "+switch-master"

#define SENTINEL_NAME_MAX 127 // Bytes

//  Checks the value of gateway.sentinel_names, which is empty if it is unset.
bool
sentinel_name_is_valid (bytes_t name);

//  True for the channels and patterns with which libraries wait for events. They need no permission.
bool
sentinel_is_event_name (subscription_kind_t kind, bytes_t name);

#endif
