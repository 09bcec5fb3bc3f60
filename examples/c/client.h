//  client: a safe client with only CZMQ and msgpack-c, as explained in doc/reference/protocol-tutorial.md.
//  SPDX-License-Identifier: MPL-2.0
#pragma once
#include <czmq.h>
#include <msgpack.h>

enum { MAYBE = 9, TIMEOUT = 14, SESSION_EXPIRED = 15 }; //  Statuses 10 to 15 mean "not executed, try again".

typedef struct {
    zlist_t *endpoints; //  The caller sets this list of strings, and zeroes the other fields.
    zcert_t *cert;      //  For CURVE, the caller also sets a certificate that has the metadata "server-key".
    zsock_t *dealer;
    zframe_t *session, *body; //  The strings in the reply point into the body.
    msgpack_unpacked reply;
    uint64_t last_id;
} client_t;

//  Moves to the next member. A new socket has no queued requests or late replies, and retries a rejected key.
static void client_connect (client_t *self) {
    self->dealer = zsock_new (ZMQ_DEALER);
    zsock_set_immediate (self->dealer, 1); //  Never queue a request for a member that is not connected.
    zsock_set_sndtimeo (self->dealer, 50);
    zsock_set_rcvtimeo (self->dealer, 50);
    if (self->cert) zcert_apply (self->cert, self->dealer);
    if (self->cert) zsock_set_curve_serverkey (self->dealer, zcert_meta (self->cert, "server-key"));
    char *endpoint = zlist_pop (self->endpoints);
    zlist_append (self->endpoints, endpoint);
    if (zsock_connect (self->dealer, "%s", endpoint) != 0) perror (endpoint);
}

//  Sends a request once, and returns its status. Each attempt gets more time, and signals do not shorten it.
static uint64_t client_attempt (client_t *self, uint64_t id, msgpack_sbuffer *request, int64_t waited) {
    if (!self->dealer) client_connect (self);
    int64_t deadline = zclock_mono () + 250 + waited / 4;
    while (zmq_send (zsock_resolve (self->dealer), request->data, request->size, 0) < 0)
        if (zclock_mono () > deadline) return TIMEOUT;
    for (size_t size = request->size, at = 3;; at = 3) {
        deadline = zclock_mono () + 500 + waited + (size < 7500000 ? (int64_t) size / 500 : 15000);
        for (zframe_destroy (&self->body); !(self->body = zframe_recv (self->dealer));)
            if (zclock_mono () > deadline) return MAYBE;
        msgpack_unpack_next (&self->reply, (char *) zframe_data (self->body), zframe_size (self->body), &at);
        const msgpack_object record = self->reply.data, *reply = record.via.array.ptr;
        if (record.type != MSGPACK_OBJECT_ARRAY || record.via.array.size < 3) return MAYBE;
        if (reply[1].type != MSGPACK_OBJECT_STR) return reply[0].via.u64 == id ? reply[1].via.u64 : MAYBE;
        size = reply[2].via.u64; //  The push [0, "LARGE", size] comes before a large reply.
    }
}

//  Packs [id, operation, map, key, value, {session, ack, announce}].
static void client_pack (client_t *self, uint64_t id, const char *words[4], msgpack_sbuffer *request) {
    msgpack_packer out = { request, msgpack_sbuffer_write };
    msgpack_sbuffer_write (request, "ZG\1", 3);
    msgpack_pack_array (&out, self->session ? 6 : 5);
    msgpack_pack_uint64 (&out, id);
    for (int at = 0; at < 4; at++)
        if (words[at]) msgpack_pack_str_with_body (&out, words[at], strlen (words[at]));
        else msgpack_pack_nil (&out);
    if (!self->session) return;
    msgpack_pack_map (&out, 3);
    msgpack_pack_str_with_body (&out, "session", 7);
    msgpack_pack_bin_with_body (&out, zframe_data (self->session), zframe_size (self->session));
    msgpack_pack_str_with_body (&out, "ack", 3);
    msgpack_pack_uint64 (&out, id);
    msgpack_pack_str_with_body (&out, "announce", 8);
    msgpack_pack_true (&out);
}

static zframe_t *client_find_session (const msgpack_object *hello) {
    for (size_t at = 0; hello && hello[2].type == MSGPACK_OBJECT_MAP && at < hello[2].via.map.size; at++) {
        const msgpack_object_kv *field = &hello[2].via.map.ptr[at];
        const msgpack_object name = { MSGPACK_OBJECT_STR, { .str = { 7, "session" } } };
        if (msgpack_object_equal (field->key, name) && field->val.type == MSGPACK_OBJECT_BIN)
            return zframe_new (field->val.via.bin.ptr, field->val.via.bin.size);
    }
    return NULL;
}

//  Returns [id, status, value], which is valid until the next request, or NULL if there is no result. Every
//  attempt has the same ID, so a write is applied only once.
static const msgpack_object *client_request (client_t *self, const char *words[4]) {
    uint64_t id = ++self->last_id;
    int64_t start = zclock_mono ();
    for (bool in_doubt = false; zclock_mono () - start < 20000; zclock_sleep (50)) {
        if (!self->session && !streq (words[0], "HELLO")) {
            self->session = client_find_session (client_request (self, (const char *[4]) { "HELLO" }));
            if (!self->session) break;
        }
        msgpack_sbuffer request = { 0 };
        client_pack (self, id, words, &request);
        uint64_t status = client_attempt (self, id, &request, zclock_mono () - start);
        msgpack_sbuffer_destroy (&request);
        if (status < MAYBE || status > SESSION_EXPIRED) return self->reply.data.via.array.ptr;
        in_doubt |= status == MAYBE;
        if (status == SESSION_EXPIRED) zframe_destroy (&self->session);
        if (status == SESSION_EXPIRED && in_doubt) break; //  A new session could apply the write again.
        zsock_destroy (&self->dealer);
    }
    return NULL;
}
