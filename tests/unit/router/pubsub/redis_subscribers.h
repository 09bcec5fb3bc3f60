//  redis_subscribers: adds two Redis subscribers to two_members.h, to see which of them are disconnected.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REDIS_SUBSCRIBERS_H_INCLUDED
#define REDIS_SUBSCRIBERS_H_INCLUDED

#include "two_members.h"

static redis_connection_t *s_bystander;

static void
s_run (uint64_t milliseconds)
{
    for (uint64_t end = s_now + milliseconds; s_now < end; s_now += S_STEP_MS) {
        s_step ();
        while (gateway_ready (s_gateway))
            ;
    }
}

static void
s_send (redis_connection_t *client, const char *request)
{
    size_t capacity;
    memcpy (redis_connection_room (client, &capacity), request, strlen (request));
    redis_connection_read (client, strlen (request));
}

static bool
s_is_open (const redis_connection_t *client)
{
    return redis_connection_end (client) == REDIS_CONNECTION_OPEN;
}

static void
s_start_without_subscribers (const char *mode)
{
    gateway_config_t config = redis_rig_config ();
    config.sentinel_mode = strcmp (mode, "sentinel") == 0;
    config.single_mode = strcmp (mode, "single") == 0;
    config.server_port = 2; // The rig's clients connect to this port
    s_set_up (config);
    s_set_view (0);
}

static void
s_start (const char *mode, const char *subscription)
{
    s_start_without_subscribers (mode);
    s_bystander = redis_connection_new (s_gateway, "127.0.0.1:3", "127.0.0.1:2", NULL);
    s_send (s_bystander, "SUBSCRIBE other\r\nPSUBSCRIBE *other\r\n");
    s_send (s_client, subscription);
    s_run (500);
}

static void
s_stop (void)
{
    redis_connection_destroy (&s_bystander);
    s_tear_down ();
}

static void
s_expect_disconnect (void)
{
    ck_assert (!s_is_open (s_client));
    ck_assert (s_is_open (s_bystander));
    ck_assert_uint_eq (gateway_stats (s_gateway)->subscribers_dropped, 1);
}

#endif
