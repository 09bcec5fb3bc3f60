//  session: sessions that make repeated requests safe. Under a session a record's id identifies the request:
//  servers execute it once, however often it is sent (doc/reference/protocol.md, section 14). A body with
//  such a record begins with a WITH record. LOCK uses a session of its own: it may wait for a minute, and its
//  id would hold back the ack of all others.
//  SPDX-License-Identifier: MPL-2.0
#include "client_impl.h"

#define S_WITH_ID 1     // Its id: not answered, and used by no other record
#define S_OPTIONS_AT 10 // The byte of WITH that counts its options

static client_session_t *
s_slot (zgrid_client_t *client, uint16_t number)
{
    return &client->guards[number % CLIENT_GUARDS];
}

//  True if a request in flight belongs to the session at this index.
static bool
s_used (const zgrid_client_t *client, uint16_t number)
{
    for (size_t at = 0; at < client->pending.size; at++) {
        const client_request_t *item = client->pending.slots[at];
        if (item && item->guard && item->guard % CLIENT_GUARDS == number % CLIENT_GUARDS)
            return true;
    }
    return false;
}

static void
s_encode (client_session_t *self)
{
    buf_t out = { self->with, 0, sizeof self->with, false };
    options_t options = { .given = OPT_session | OPT_ack, .ack = UINT64_MAX };
    options.session = value_bytes (bytes_of (self->session, sizeof self->session));
    wire_request (&out, S_WITH_ID, OP_WITH, bytes_of (NULL, 0), NULL, NULL, &options);
    //  session_write writes ack at the end, in nine bytes
    assert (out.data == self->with && !out.failed && out.size == sizeof self->with);
    assert (self->with[sizeof self->with - 9] == 0xcf && self->with[S_OPTIONS_AT] == 0x82);
}

//  An unused number; 0: there is none.
static uint16_t
s_number (const zgrid_client_t *client)
{
    uint16_t number = client->guard_last;
    for (unsigned tries = 0; tries < CLIENT_GUARDS; tries++) {
        number = number == UINT16_MAX ? 1 : (uint16_t) (number + 1);
        unsigned place = number % CLIENT_GUARDS;
        bool live = (client->guard && place == client->guard % CLIENT_GUARDS)
                    || (client->guard_apart && place == client->guard_apart % CLIENT_GUARDS);
        if (!live && !s_used (client, number))
            return number;
    }
    return 0;
}

static bool
s_wants (const client_session_t *present, uint64_t era)
{
    return !present || present->expired || era > present->era;
}

//  True if it is already the present session: if that has expired, another one is needed.
static bool
s_is (const client_session_t *present, bytes_t session)
{
    return present && memcmp (present->session, session.data, session.size) == 0;
}

void
session_accept (zgrid_client_t *client, const hello_t *hello)
{
    bytes_t session = hello->session;
    uint64_t era = hello->era;
    const client_session_t *present = session_find (client, client->guard);
    const client_session_t *other = session_find (client, client->guard_apart);
    bool apart = !s_wants (present, era);
    if (hello->clock) // Storage endpoints never send it
        client->clock_offset = hello->clock - wait_clock ();
    if (session.size != sizeof present->session || (apart && !s_wants (other, era)) || s_is (present, session)
        || s_is (other, session))
        return;
    uint16_t number = s_number (client);
    if (!number)
        return;
    client_session_t *self = s_slot (client, number);
    *self = (client_session_t) { .era = era, .apart = apart };
    memcpy (self->session, session.data, session.size);
    s_encode (self);
    bool can_end = hello->partitions <= SLOT_COUNT;
    client->session_uses[apart] = (session_use_t) { .partitions = can_end ? (uint32_t) hello->partitions
                                                                          : 0 };
    client->guard_last = number;
    *(apart ? &client->guard_apart : &client->guard) = number;
    client->counters.sessions += !apart;
    if (!apart && other && s_wants (other, era))
        learn_soon (client);
}

//  Makes writes wait for the next HELLO, unless that would come from another cluster.
static void
s_await_hello (zgrid_client_t *client)
{
    const connection_t *router = client->connections[0];
    if (router->state != CONNECTION_FOREIGN && !connection_rejected (router))
        client->awaits_session = true;
}

void
session_stop_waiting (zgrid_client_t *client)
{
    if (client->guard)
        client->awaits_session = false;
}

void
session_expired (zgrid_client_t *client, uint16_t number)
{
    s_slot (client, number)->expired = true;
    //  No write can succeed in this session, but one that gets no reply would end with MAYBE.
    if (number == client->guard || number == client->guard_apart)
        s_await_hello (client);
}

void
session_check_connections (zgrid_client_t *client)
{
    for (size_t at = 0; at < client->connection_count; at++) {
        const stream_t *stream = client->connections[at]->stream;
        if (!stream || stream_is_open (stream))
            return;
    }
    if (client->guard && stream_last_open (client->connections[0]->stream))
        s_await_hello (client);
}

static uint8_t *
s_write_number (uint8_t *at, uint64_t number)
{
    for (size_t place = 8; place-- > 0; number >>= 8)
        at[place] = (uint8_t) number;
    return at + 8;
}

uint8_t *
session_write (const client_session_t *self, pending_t *pending, uint64_t send_time, uint8_t *at)
{
    memcpy (at, self->with, sizeof self->with);
    uint8_t *end = s_write_number (at + sizeof self->with - 8, pending_low (pending, self->apart));
    if (!send_time)
        return end;
    at[S_OPTIONS_AT]++;
    memcpy (end, "\xa4sent\xcf", CLIENT_SENT_SIZE - 8);
    return s_write_number (end + CLIENT_SENT_SIZE - 8, send_time);
}
