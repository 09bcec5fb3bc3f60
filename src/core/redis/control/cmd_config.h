//  cmd_config: gives the rest of the gateway access to the settings of CONFIG GET and CONFIG SET.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CMD_CONFIG_H_INCLUDED
#define CMD_CONFIG_H_INCLUDED

#include "redis/gateway/gateway.h"

//  The value of a setting of CONFIG; `room` has CONFIG_ROOM bytes.
#define CONFIG_ROOM 200
const char *
gateway_setting (const gateway_t *self, const char *name, char *room);

#endif
