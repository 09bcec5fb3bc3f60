//  zmtp: see zmtp.h. The greeting is sent in two parts: libzmq 3.2 reads the second one differently.
//  SPDX-License-Identifier: MPL-2.0
#include "zmtp.h"

//  Inside a CURVE message, libzmq marks a command with this flag instead (curve_mechanism_base.cpp).
enum { S_SEALED_COMMAND = 2 };

#define S_VERSIONED 11 // Bytes of the greeting up to the major version
#define S_REST 53      // The rest, in version 3
#define S_NAME_MAX 20  // Of a mechanism

static const uint8_t s_signature[S_VERSIONED] = { 0xff, 0, 0, 0, 0, 0, 0, 0, 1, 0x7f, 3 };
static const uint8_t s_rest[S_REST] = { 0, 'N', 'U', 'L', 'L' };
static const uint8_t s_curve[S_REST] = { 0, 'C', 'U', 'R', 'V', 'E' };
static const uint8_t s_plain[S_REST] = { 0, 'P', 'L', 'A', 'I', 'N' };

#define S_MEMBER_MARK 'M' // The first byte of the signature's padding
#define S_AS_SERVER 21    // In the rest
#define S_READY 6         // Bytes of the name of READY

//  A command: its name and one property.
static const uint8_t s_router[] = "\x05READY\x0bSocket-Type\0\0\0\x06ROUTER";
static const uint8_t s_xpub[] = "\x05READY\x0bSocket-Type\0\0\0\x04XPUB";
static const uint8_t s_dealer[] = "\x05READY\x0bSocket-Type\0\0\0\x06"
                                  "DEALER";
static const uint8_t s_member[] = "\x05READY\x0bSocket-Type\0\0\0\x06"
                                  "DEALER\x08X-Member\0\0\0\0";

//  A client asks for the server's public key with this property in INITIATE, and finds it in READY.
#define S_KEY_WANTED "\x0cX-Server-Key\0\0\0\0"
#define S_KEY_GIVEN "\x0cX-Server-Key\0\0\0\x20"
static const uint8_t s_initiate_for_key[] = "\10INITIATE" S_KEY_WANTED;
static const uint8_t s_ready_with_key[] = "\5READY" S_KEY_GIVEN;

#define S_PROGRESS_PING "\4PING\0\0progress"
#define S_PROGRESS_PONG "\4PONGprogress"
#define S_RELAYING_PONG "\4PONGrelaying"

//  Socket types of ZMTP 2
enum { S_OLD_PUB = 1, S_OLD_SUB = 2, S_OLD_REQ = 3, S_OLD_DEALER = 5, S_OLD_ROUTER = 6 };

//  Adds the header of a frame.
static inline void
s_write_header (buf_t *out, unsigned flags, uint64_t size)
{
    uint8_t header[9] = { (uint8_t) flags, (uint8_t) size };
    if (size < 256) {
        buf_add (out, header, 2);
        return;
    }
    header[0] |= ZMTP_LONG;
    for (int at = 0; at < 8; at++)
        header[1 + at] = (uint8_t) (size >> (56 - 8 * at));
    buf_add (out, header, 9);
}

static void
s_write_command (buf_t *out, const void *data, size_t size)
{
    s_write_header (out, ZMTP_COMMAND, size);
    buf_add (out, data, size);
}

static void
s_greet (zmtp_t *self, buf_t *out)
{
    if (!self->greeted)
        buf_add (out, s_signature, sizeof s_signature);
    self->greeted = true;
}

static void
s_write_ready (const zmtp_t *self, buf_t *out)
{
    if (self->is_sub)
        s_write_command (out, s_xpub, sizeof s_xpub - 1);
    else
        s_write_command (out, s_router, sizeof s_router - 1);
}

static void
s_write_rest (const zmtp_t *self, const uint8_t *mechanism, buf_t *out)
{
    uint8_t rest[S_REST];
    memcpy (rest, mechanism, sizeof rest);
    rest[S_AS_SERVER] = mechanism != s_rest && self->server;
    buf_add (out, rest, sizeof rest);
}

static void
s_connect (zmtp_t *self, curve_t *curve, bytes_t ready, buf_t *out)
{
    *self = (zmtp_t) { .state = ZMTP_SIGNATURE, .sealed = curve != NULL, .curve = curve };
    s_greet (self, out);
    s_write_rest (self, self->sealed ? s_curve : s_rest, out);
    if (self->sealed) {
        uint8_t hello[CURVE_HELLO];
        curve_hello (curve, hello);
        s_write_command (out, hello, sizeof hello);
    } else
        s_write_command (out, ready.data, ready.size);
}

void
zmtp_connect (zmtp_t *self, curve_t *curve, buf_t *out)
{
    s_connect (self, curve, bytes_of (s_dealer, sizeof s_dealer - 1), out);
}

void
zmtp_connect_as_member (zmtp_t *self, curve_t *curve, buf_t *out)
{
    size_t begin = out->size;
    s_connect (self, curve, bytes_of (s_member, sizeof s_member - 1), out);
    if (curve && !out->failed)
        out->data[begin + 1] = S_MEMBER_MARK;
}

bool
zmtp_has_member_mark (bytes_t first)
{
    return first.size >= ZMTP_MEMBER_MARK_SIZE && first.data[1] == S_MEMBER_MARK;
}

//  The signature: a length that no version 1 message has, and a byte whose lowest bit is set.
static size_t
s_read_signature (zmtp_t *self, bytes_t input, buf_t *out, const char **fault)
{
    if (input.data[0] != ZMTP_FIRST_BYTE || (input.size >= 10 && !(input.data[9] & 1))) {
        *fault = "not ZMTP";
        return 0;
    }
    s_greet (self, out);
    if (input.size < S_VERSIONED)
        return 0;
    unsigned version = input.data[10];
    if (version >= 3) {
        if (self->server && !self->curve) // Else the answer is the client's mechanism, if it may have it
            s_write_rest (self, s_rest, out);
        self->state = ZMTP_MECHANISM;
    } else if (self->curve && !self->curve->config->optional)
        *fault = "no encryption";
    else if (version >= 1 && self->server) {
        const uint8_t type_and_identity[] = { self->only_sub ? S_OLD_PUB : S_OLD_ROUTER, 0, 0 };
        buf_add (out, type_and_identity, sizeof type_and_identity);
        self->state = ZMTP_OLD_TYPE;
    } else
        *fault = "ZMTP versions before 2.0 are not supported";
    return *fault ? 0 : S_VERSIONED;
}

static size_t
s_read_mechanism (zmtp_t *self, bytes_t input, buf_t *out, const char **fault)
{
    if (input.size < S_REST)
        return 0;
    bool seals = memcmp (input.data + 1, s_curve + 1, S_NAME_MAX) == 0;
    bool plain = memcmp (input.data + 1, s_rest + 1, S_NAME_MAX) == 0;
    if (self->server && self->curve) {
        self->plain = self->covered && self->curve->config->admits
                      && memcmp (input.data + 1, s_plain + 1, S_NAME_MAX) == 0;
        //  Refused clients get an answer, too: it names the mechanism to use
        self->sealed = !self->plain && (seals || !plain || !self->curve->config->optional);
        s_write_rest (self, self->plain ? s_plain : self->sealed ? s_curve : s_rest, out);
    }
    if (self->plain) {
        self->state = ZMTP_READY;
        return S_REST;
    }
    if (self->sealed && !seals)
        *fault = "no encryption";
    else if (!self->sealed && seals && !self->server) {
        self->failure = ZMTP_FAILURE_KEY;
        *fault = ZMTP_WANTS_KEY;
    } else if (!self->sealed && !plain)
        *fault = "the security mechanism is not NULL";
    if (*fault)
        return 0;
    if (self->server && !self->sealed && !self->takes_sub) // Else it depends on the client what this is
        s_write_ready (self, out);
    self->state = ZMTP_READY;
    return S_REST;
}

//  A small, complete frame. 0: incomplete, or invalid.
static size_t
s_small_frame (bytes_t input, bytes_t *body, bool command, const char **fault)
{
    zmtp_frame_t frame;
    if (!zmtp_frame (input, &frame))
        return 0;
    if (frame.command != command || frame.size > ZMTP_HANDSHAKE_MAX - 9) {
        *fault = "invalid ZMTP handshake";
        return 0;
    }
    if (input.size - frame.header < frame.size)
        return 0;
    *body = bytes_of (input.data + frame.header, frame.size);
    return frame.header + frame.size;
}

static uint32_t
s_long (const uint8_t *data)
{
    return (uint32_t) data[0] << 24 | (uint32_t) data[1] << 16 | (uint32_t) data[2] << 8 | data[3];
}

//  True if the properties contain no socket type, or one that is served here.
static bool
s_suits (zmtp_t *self, bytes_t properties)
{
    static const char s_name[] = "socket-type";
    size_t at = 0;
    while (at < properties.size) {
        size_t name = properties.data[at++];
        if (properties.size - at < name + 4)
            return false;
        const uint8_t *text = properties.data + at;
        at += name + 4;
        uint32_t size = s_long (text + name);
        if (properties.size - at < size)
            return false;
        bytes_t value = bytes_of (properties.data + at, size);
        at += size;
        bool is_type = name == sizeof s_name - 1;
        for (size_t letter = 0; is_type && letter < name; letter++)
            is_type = (text[letter] | 0x20) == (s_name[letter] | 0x20);
        if (!is_type)
            continue;
        self->is_xsub = bytes_is (value, "XSUB");
        if (self->only_sub)
            return bytes_is (value, "SUB") || self->is_xsub;
        self->is_sub = self->takes_sub && (bytes_is (value, "SUB") || self->is_xsub);
        return self->is_sub || bytes_equal (value, bytes_str ("DEALER"))
               || bytes_equal (value, bytes_str ("REQ")) || bytes_equal (value, bytes_str ("ROUTER"));
    }
    return true;
}

static const char *
s_reject_socket_type (zmtp_t *self)
{
    self->failure = ZMTP_FAILURE_SOCKET_TYPE;
    return "the socket type is not REQ, DEALER or ROUTER";
}

//  ZeroMQ's error for a refused key.
static void
s_write_refusal (buf_t *out)
{
    static const uint8_t refusal[] = { 5, 'E', 'R', 'R', 'O', 'R', 3, '4', '0', '0' };
    s_write_command (out, refusal, sizeof refusal);
}

//  A text with its length in front. False: it is not whole.
static bool
s_read_text (bytes_t *rest, bytes_t *text)
{
    if (rest->size == 0 || rest->size - 1 < rest->data[0])
        return false;
    *text = bytes_of (rest->data + 1, rest->data[0]);
    *rest = bytes_of (text->data + text->size, rest->size - 1 - text->size);
    return true;
}

//  The server's half of PLAIN: HELLO with name and secret, then INITIATE. Returns why it refuses.
static const char *
s_serve_plain (zmtp_t *self, bytes_t command, buf_t *out)
{
    curve_t *curve = self->curve;
    if (curve->state == CURVE_NEW) {
        bytes_t rest = bytes_of (command.data + 6, command.size < 6 ? 0 : command.size - 6), name, secret;
        if (!bytes_has_prefix (command, "\5HELLO") || !s_read_text (&rest, &name)
            || !s_read_text (&rest, &secret) || rest.size)
            return "invalid PLAIN handshake";
        if (!curve->config->admits (curve->config->arg, name, secret, curve->peer)) {
            s_write_refusal (out);
            return "unknown user or wrong secret";
        }
        curve->state = CURVE_KNOWN;
        s_write_command (out, "\7WELCOME", 8);
        return NULL;
    }
    if (!bytes_has_prefix (command, "\10INITIATE"))
        return "invalid PLAIN handshake";
    if (!s_suits (self, bytes_of (command.data + 9, command.size - 9)))
        return s_reject_socket_type (self);
    if (bytes_equal (command, bytes_of (s_initiate_for_key, sizeof s_initiate_for_key - 1))) {
        s_write_header (out, ZMTP_COMMAND, sizeof s_ready_with_key - 1 + CURVE_KEY);
        buf_add (out, s_ready_with_key, sizeof s_ready_with_key - 1);
        buf_add (out, curve->config->public_key, CURVE_KEY);
    } else
        s_write_ready (self, out);
    self->state = ZMTP_OPEN;
    return NULL;
}

static void
s_write_text (buf_t *out, bytes_t text)
{
    uint8_t size = (uint8_t) text.size;
    buf_add (out, &size, 1);
    buf_add (out, text.data, size);
}

void
zmtp_ask_server_key (bytes_t user, bytes_t secret, buf_t *out)
{
    buf_add (out, s_signature, sizeof s_signature);
    buf_add (out, s_plain, sizeof s_plain);
    s_write_header (out, ZMTP_COMMAND, 8 + user.size + secret.size);
    buf_add (out, "\5HELLO", 6);
    s_write_text (out, user);
    s_write_text (out, secret);
    s_write_command (out, s_initiate_for_key, sizeof s_initiate_for_key - 1);
}

bool
zmtp_read_server_key (bytes_t input, uint8_t key[CURVE_KEY], const char **fault)
{
    size_t at = S_VERSIONED + S_REST, size, head = sizeof s_ready_with_key - 1;
    bytes_t command;
    *fault = input.size && input.data[0] != ZMTP_FIRST_BYTE ? "this is not a zgrid server" : NULL;
    while (!*fault && at < input.size
           && (size = s_small_frame (bytes_of (input.data + at, input.size - at), &command, true, fault))) {
        at += size;
        if (command.size == head + CURVE_KEY && memcmp (command.data, s_ready_with_key, head) == 0) {
            memcpy (key, command.data + head, CURVE_KEY);
            return true;
        }
        if (bytes_has_prefix (command, "\5ERROR"))
            *fault = "the server rejects this user name or secret";
        else if (!bytes_has_prefix (command, "\7WELCOME"))
            *fault = "the server did not send its public key; use a key file instead of a secret in the URL";
    }
    if (!*fault && input.size >= ZMTP_HANDSHAKE_MAX)
        *fault = "invalid ZMTP handshake";
    return false;
}

//  The server's half of CURVE: HELLO, then INITIATE. Returns why it refuses.
static const char *
s_serve_curve (zmtp_t *self, bytes_t command, buf_t *out)
{
    uint8_t answer[CURVE_READY], properties[CURVE_METADATA_MAX];
    curve_t *curve = self->curve;
    bytes_t theirs, ours = bytes_of (s_router + S_READY, sizeof s_router - 1 - S_READY);
    if (curve->state == CURVE_NEW) {
        if (!curve_welcome (curve, command, answer))
            return "the client expects a different server key";
        s_write_command (out, answer, CURVE_WELCOME);
        return NULL;
    }
    if (!curve_meet (curve, command, properties, &theirs))
        return "forged handshake";
    if (!s_suits (self, theirs))
        return s_reject_socket_type (self);
    if (self->is_sub)
        ours = bytes_of (s_xpub + S_READY, sizeof s_xpub - 1 - S_READY);
    if (!curve->config->knows (curve->config->arg, curve->peer)) {
        s_write_refusal (out);
        return "unknown key";
    }
    s_write_command (out, answer, curve_ready (curve, ours, answer));
    self->state = ZMTP_OPEN;
    return NULL;
}

//  The client's half: WELCOME, then READY.
static const char *
s_begin_curve (zmtp_t *self, bytes_t command, buf_t *out)
{
    uint8_t answer[CURVE_INITIATE], properties[CURVE_METADATA_MAX];
    curve_t *curve = self->curve;
    bytes_t theirs, ours = bytes_of (s_dealer + S_READY, sizeof s_dealer - 1 - S_READY);
    if (bytes_has_prefix (command, "\5ERROR")) {
        self->failure = ZMTP_FAILURE_KEY;
        return ZMTP_REFUSED_KEY;
    }
    if (curve->state == CURVE_GREETED) {
        size_t size = curve_initiate (curve, command, ours, answer);
        s_write_command (out, answer, size);
        return size ? NULL : "the server does not hold the expected server key";
    }
    if (!curve_finish (curve, command, properties, &theirs))
        return "the server does not hold the expected server key";
    self->state = ZMTP_OPEN;
    return s_suits (self, theirs) ? NULL : s_reject_socket_type (self);
}

static size_t
s_read_ready (zmtp_t *self, bytes_t input, buf_t *out, const char **fault)
{
    bytes_t command;
    size_t size = s_small_frame (input, &command, true, fault);
    if (size == 0)
        return 0;
    if (self->plain)
        *fault = s_serve_plain (self, command, out);
    else if (self->sealed)
        *fault = self->server ? s_serve_curve (self, command, out) : s_begin_curve (self, command, out);
    else if (!bytes_has_prefix (command, "\5READY"))
        *fault = "rejected by the peer";
    else if (!s_suits (self, bytes_of (command.data + S_READY, command.size - S_READY)))
        *fault = s_reject_socket_type (self);
    else {
        if (self->server && self->takes_sub)
            s_write_ready (self, out);
        self->claims_member = bytes_equal (command, bytes_of (s_member, sizeof s_member - 1));
        self->state = ZMTP_OPEN;
    }
    return *fault ? 0 : size;
}

size_t
zmtp_handshake (zmtp_t *self, bytes_t input, buf_t *out, const char **fault)
{
    *fault = NULL;
    if (input.size == 0)
        return 0;
    bytes_t identity;
    size_t size;
    switch (self->state) {
        case ZMTP_SIGNATURE:
            return s_read_signature (self, input, out, fault);
        case ZMTP_MECHANISM:
            return s_read_mechanism (self, input, out, fault);
        case ZMTP_READY:
            return s_read_ready (self, input, out, fault);
        case ZMTP_OLD_TYPE:
            if (self->only_sub ? input.data[0] != S_OLD_SUB
                               : input.data[0] != S_OLD_REQ && input.data[0] != S_OLD_DEALER
                                     && input.data[0] != S_OLD_ROUTER)
                *fault = s_reject_socket_type (self);
            self->state = ZMTP_OLD_IDENTITY;
            return *fault ? 0 : 1;
        case ZMTP_OLD_IDENTITY:
            size = s_small_frame (input, &identity, false, fault);
            if (size)
                self->state = ZMTP_OPEN;
            return size;
        case ZMTP_OPEN:
            break;
    }
    return 0;
}

const uint8_t *
zmtp_user (const zmtp_t *self)
{
    return self->state == ZMTP_OPEN && (self->sealed || self->plain) ? self->curve->peer : NULL;
}

bool
zmtp_unseal (zmtp_t *self, uint8_t *data, zmtp_frame_t *frame)
{
    uint8_t flags;
    if (!curve_open (self->curve, data + frame->header, (size_t) frame->size, &flags))
        return false;
    frame->header += CURVE_SEAL;
    frame->size -= CURVE_SEAL;
    frame->more = flags & ZMTP_MORE;
    frame->command = flags & S_SEALED_COMMAND;
    //  A header right in front of the content; the bytes before that become a command without a name
    uint8_t room[9];
    buf_t header = { room, 0, sizeof room, false };
    s_write_header (&header, (flags & ZMTP_MORE) | (frame->command ? ZMTP_COMMAND : 0u), frame->size);
    size_t rest = frame->header - header.size;
    memcpy (data + rest, header.data, header.size);
    data[0] = ZMTP_COMMAND;
    data[1] = (uint8_t) (rest - 2);
    return true;
}

static void
s_write_seal (zmtp_t *self, buf_t *out, unsigned flags, bytes_t content)
{
    if (!buf_reserve (out, content.size + ZMTP_SEALED_MORE))
        return;
    s_write_header (out, 0, content.size + CURVE_SEAL);
    curve_seal (self->curve, (uint8_t) flags, content, out->data + out->size);
    out->size += content.size + CURVE_SEAL;
}

static void
s_write_open_command (zmtp_t *self, buf_t *out, bytes_t command)
{
    if (self->sealed)
        s_write_seal (self, out, S_SEALED_COMMAND, command);
    else
        s_write_command (out, command.data, command.size);
}

void
zmtp_ask_for_progress (zmtp_t *self, buf_t *out)
{
    s_write_open_command (self, out, bytes_of (S_PROGRESS_PING, sizeof S_PROGRESS_PING - 1));
}

void
zmtp_report_progress (zmtp_t *self, bool is_upload, buf_t *out)
{
    s_write_open_command (self, out, bytes_str (is_upload ? S_PROGRESS_PONG : S_RELAYING_PONG));
}

bool
zmtp_command (zmtp_t *self, bytes_t command, buf_t *out)
{
    self->wants_progress |= bytes_equal (command, bytes_of (S_PROGRESS_PING, sizeof S_PROGRESS_PING - 1));
    self->has_upload |= bytes_equal (command, bytes_str (S_PROGRESS_PONG));
    self->has_progress |= bytes_equal (command, bytes_str (S_PROGRESS_PONG))
                          || bytes_equal (command, bytes_str (S_RELAYING_PONG));
    if (out && bytes_has_prefix (command, "\4PING") && command.size >= 7) {
        uint8_t pong[5 + 16] = "\4PONG";
        size_t context = command.size - 7 < 16 ? command.size - 7 : 16; // Behind its time to live
        memcpy (pong + 5, command.data + 7, context);
        s_write_open_command (self, out, bytes_of (pong, 5 + context));
    }
    return !bytes_has_prefix (command, "\5ERROR");
}

bool
zmtp_go_first (zmtp_t *self, buf_t *out)
{
    bool waits = self->state == ZMTP_READY && self->takes_sub && !self->sealed && !self->plain;
    if (waits)
        s_write_ready (self, out);
    self->takes_sub = self->takes_sub && !waits && (self->curve || self->state == ZMTP_OPEN);
    return waits;
}

void
zmtp_write_error (zmtp_t *self, const char *reason, buf_t *out)
{
    uint8_t command[7 + UINT8_MAX] = "\5ERROR";
    size_t size = strlen (reason) < UINT8_MAX ? strlen (reason) : UINT8_MAX;
    command[6] = (uint8_t) size;
    memcpy (command + 7, reason, size);
    if (self->sealed)
        s_write_seal (self, out, S_SEALED_COMMAND, bytes_of (command, 7 + size));
    else
        s_write_command (out, command, 7 + size);
}

void
zmtp_write_header (buf_t *out, uint64_t size, bool more)
{
    s_write_header (out, more ? ZMTP_MORE : 0, size);
}

void
zmtp_write (buf_t *out, const bytes_t *frames, size_t count)
{
    for (size_t at = 0; at < count; at++) {
        zmtp_write_header (out, frames[at].size, at + 1 < count);
        buf_add (out, frames[at].data, frames[at].size);
    }
}

void
zmtp_write_sealed (zmtp_t *self, buf_t *out, const bytes_t *frames, size_t count)
{
    for (size_t at = 0; at < count; at++)
        s_write_seal (self, out, at + 1 < count ? ZMTP_MORE : 0, frames[at]);
}
