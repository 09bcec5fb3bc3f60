//  broker ENDPOINT: passes requests to the workers that are alive, and follows its own configuration.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

#define PREFIX "worker/"
#define DEFAULT_LIMIT 1000

typedef struct {
    zsock_t *frontend, *backend;
    size_t limit; // The size of the largest request, in bytes
} broker_t;

static zactor_t *
s_follow (const char *map, const char *prefix)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = getenv ("ZGRID_SERVER");
    options.lazy = true; // Start even if the cluster is down
    zgrid_client_t *client;
    if (zgrid_czmq_client_new (&client, &options, NULL) != ZGRID_OK) {
        fprintf (stderr, "cannot use ZGRID_SERVER: %s\n", zgrid_client_error (NULL));
        return NULL;
    }
    return zgrid_czmq_table_actor (client, map, prefix);
}

static void
s_apply (broker_t *self, bool is_set, const char *key, const char *value)
{
    if (strncmp (key, PREFIX, strlen (PREFIX)) == 0) {
        const char *endpoint = key + strlen (PREFIX);
        if (!is_set)
            zsock_disconnect (self->backend, "%s", endpoint);
        else if (zsock_connect (self->backend, "%s", endpoint) != 0)
            fprintf (stderr, "ignoring the invalid endpoint %s\n", endpoint);
    } else if (streq (key, "broker/limit")) {
        char *end = NULL;
        long limit = is_set ? strtol (value, &end, 10) : DEFAULT_LIMIT;
        if (limit > 0 && !(end && *end))
            self->limit = (size_t) limit;
        else
            fprintf (stderr, "ignoring the limit '%s': expected a positive number\n", value);
    }
}

static int
s_on_table (zloop_t *loop, zsock_t *table, void *self)
{
    (void) loop;
    char *event, *key, *value;
    if (zstr_recvx (table, &event, &key, &value, NULL) < 0)
        return -1;
    if (streq (event, "SET") || streq (event, "DEL"))
        s_apply (self, streq (event, "SET"), key, value);
    printf ("%s %s %s\n", event, key ? key : "", value ? value : "");
    int result = streq (event, "ERROR") ? -1 : 0;
    zstr_free (&event);
    zstr_free (&key);
    zstr_free (&value);
    return result;
}

static int
s_on_message (zloop_t *loop, zsock_t *socket, void *arg)
{
    (void) loop;
    broker_t *self = arg;
    zmsg_t *message = zmsg_recv (socket);
    if (!message)
        return -1;
    zsock_t *target = socket == self->frontend ? self->backend : self->frontend;
    if (target == self->backend && zframe_size (zmsg_last (message)) > self->limit) {
        zframe_reset (zmsg_last (message), "Too long", strlen ("Too long"));
        target = self->frontend;
    }
    zmsg_send (&message, target);
    zmsg_destroy (&message); // If no worker could take it, the client will ask again
    return 0;
}

//  zloop notices a signal that arrives just before it goes to sleep only when it wakes up again.
static int
s_on_tick (zloop_t *loop, int timer, void *arg)
{
    (void) loop, (void) timer, (void) arg;
    return 0;
}

int
main (int argc, char **argv)
{
    setvbuf (stdout, NULL, _IOLBF, 0);
    broker_t self = { zsock_new (ZMQ_ROUTER), zsock_new (ZMQ_DEALER), DEFAULT_LIMIT };
    zsock_set_immediate (self.backend, 1); // Queue nothing for a worker that has crashed
    zsock_set_sndtimeo (self.backend, 0);  // Never block the loop
    zactor_t *workers = s_follow ("services", PREFIX);
    zactor_t *config = s_follow ("config", "broker/");

    if (argc != 2 || zsock_bind (self.frontend, "%s", argv[1]) < 0)
        fprintf (stderr, "cannot listen: expected a free endpoint, such as tcp://127.0.0.1:5555\n");
    else if (workers && config) {
        zloop_t *loop = zloop_new ();
        zloop_reader (loop, zactor_sock (workers), s_on_table, &self);
        zloop_reader (loop, zactor_sock (config), s_on_table, &self);
        zloop_reader (loop, self.frontend, s_on_message, &self);
        zloop_reader (loop, self.backend, s_on_message, &self);
        zloop_timer (loop, 500, 0, s_on_tick, NULL);
        zloop_start (loop);
        zloop_destroy (&loop);
    }
    zactor_destroy (&config);
    zactor_destroy (&workers);
    zsock_destroy (&self.backend);
    zsock_destroy (&self.frontend);
    return zsys_interrupted ? 0 : 1;
}
