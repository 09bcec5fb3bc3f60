//  redis_tcp: the connections of Redis clients for tcp_server; the service is a gateway_t.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REDIS_TCP_H_INCLUDED
#define REDIS_TCP_H_INCLUDED

#include "actors/net/tcp_server.h"

extern const tcp_protocol_t redis_tcp;

#endif
