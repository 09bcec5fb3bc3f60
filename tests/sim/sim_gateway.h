//  sim_gateway: the routers of a process that serve Redis clients. Each is a simulated thread with the
//  production gateway_t and forward_t. Processes have them only if the plan asks for gateways.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_GATEWAY_H_INCLUDED
#define SIM_GATEWAY_H_INCLUDED

#include "sim.h"

#define SIM_GATEWAY_MAP "redis"
#define SIM_ROUTERS_MAX 3
#define SIM_SOCKETS_MAX 16
#define SIM_SUBSCRIBERS_SOCKET 8 // The sockets from here on belong to sim_subscribers.c

//  A client's connection. The client sets the first four fields.
typedef struct {
    uint32_t index; // Unique, and less than SIM_SOCKETS_MAX
    void *arg;
    void (*on_data) (void *arg, bytes_t data);
    void (*on_close) (void *arg);
    process_t *process; // NULL while it is closed
    uint32_t router;
    struct connection *connection;
    buf_t unread;
} sim_socket_t;

//  Connects to a random router of the process.
void
gateways_connect (process_t *process, sim_socket_t *socket);
//  The gateway receives all of the data in one read.
void
gateways_write (sim_socket_t *socket, bytes_t data);
void
gateways_disconnect (sim_socket_t *socket);

//  Adds gateways to the plan, and chooses their settings.
void
gateways_plan (sim_t *sim);

//  Must be called before the storage actors start.
void
gateways_start (process_t *process);
void
gateways_destroy (process_t *process);
//  Lets a storage actor execute RUN.
void
gateways_configure_storage (const process_t *process, storage_config_t *config);
void
gateways_set_view (process_t *process, const view_t *view);

//  Takes the replies of a storage actor.
void
gateways_receive (process_t *process, uint32_t router, uint64_t mark, bytes_t body);
//  Takes one reply of the pubsub actor.
void
gateways_receive_published (process_t *process, uint32_t router, uint64_t number, bytes_t record);
//  Takes a message for subscribers, which consists of the topic and the body.
void
gateways_receive_message (process_t *process, uint32_t router, bytes_t message, uint32_t topic_size);

#endif
