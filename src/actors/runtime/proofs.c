//  proofs: see proofs.h.
//  SPDX-License-Identifier: MPL-2.0
#include "proofs.h"

#include <sodium.h>
#include <stdatomic.h>
#include <string.h>

#include "actors/runtime/actor.h"
#include "actors/base/multipart.h"
#include "base/mem.h"
#include "host/context.h"
#include "security/password_queue.h"

#define S_WAITING PASSWORD_QUEUE_PLACES
#define S_JOINED 256 // Questions that wait for the answer to another one, because the password is the same
#define S_KNOWN 256  // Passwords remembered as right, a power of two
#define S_DIGEST 32

typedef struct {
    void *question; // NULL: free
    uint8_t *texts; // The password, then its hash with the final zero
    size_t password_size, hash_size;
    uint8_t digest[S_DIGEST];
} s_waiting_t;

typedef struct {
    void *question; // NULL: free
    uint64_t place; // Of the other one
} s_joined_t;

struct proofs {
    keyring_t *ring;
    const keyring_state_t *state;
    uint64_t version;
    proofs_port_t port;
    bool closing; // No more questions are taken
    void *socket;
    multipart_t frames;
    password_queue_t queue;
    uint32_t unsent;                // The place whose check has begun, until the actor has its password
    s_waiting_t waiting[S_WAITING]; // By their places in the queue
    s_joined_t joined[S_JOINED];
    uint8_t secret[crypto_generichash_KEYBYTES]; // Of the digests
    uint8_t source_secret[crypto_shorthash_KEYBYTES];
    uint8_t known[S_KNOWN][S_DIGEST];
};

static _Atomic uint64_t s_wrong, s_refused;

proofs_t *
proofs_new (keyring_t *ring, const char *endpoint, const proofs_port_t *port)
{
    proofs_t *self = mem_alloc_zero (1, sizeof (proofs_t));
    if (!self)
        return NULL;
    self->ring = ring;
    self->port = *port;
    self->state = keyring_acquire (ring, &self->version);
    self->socket = sock_new (ZMQ_DEALER);
    self->unsent = PASSWORD_QUEUE_NONE;
    randombytes_buf (self->secret, sizeof self->secret);
    randombytes_buf (self->source_secret, sizeof self->source_secret);
    if (!self->socket || sock_connect (self->socket, endpoint) != 0) {
        proofs_destroy (&self);
        return NULL;
    }
    port->use (port->arg, self->state);
    return self;
}

//  Answers one question, and those that have joined it. An answer may lead to a new question at once, so the
//  place is emptied first.
static void
s_answer (proofs_t *self, uint64_t place, bool good)
{
    s_waiting_t *waiting = &self->waiting[place];
    void *questions[1 + S_JOINED] = { waiting->question };
    size_t count = 1;
    sodium_memzero (waiting->texts, waiting->password_size);
    mem_free (waiting->texts);
    *waiting = (s_waiting_t) { .question = NULL };
    for (size_t at = 0; at < S_JOINED; at++)
        if (self->joined[at].question && self->joined[at].place == place) {
            questions[count++] = self->joined[at].question;
            self->joined[at].question = NULL;
        }
    for (size_t at = 0; at < count; at++)
        self->port.proven (self->port.arg, questions[at], good);
}

void
proofs_destroy (proofs_t **self_p)
{
    proofs_t *self = *self_p;
    if (!self)
        return;
    self->closing = true;
    for (size_t at = 0; at < S_WAITING; at++)
        if (self->waiting[at].question)
            s_answer (self, at, false);
    multipart_close (&self->frames);
    sock_close (&self->socket);
    keyring_release (self->ring, self->state);
    sodium_memzero (self, sizeof *self);
    mem_free (self);
    *self_p = NULL;
}

void *
proofs_socket (const proofs_t *self)
{
    return self->socket;
}

//  Of a password with its hash, so that it says nothing about another user's.
static void
s_digest (const proofs_t *self, bytes_t password, const char *hash, uint8_t digest[S_DIGEST])
{
    crypto_generichash_state state;
    uint64_t size = password.size;
    crypto_generichash_init (&state, self->secret, sizeof self->secret, S_DIGEST);
    crypto_generichash_update (&state, (const uint8_t *) &size, sizeof size);
    crypto_generichash_update (&state, password.data, password.size);
    crypto_generichash_update (&state, (const uint8_t *) hash, strlen (hash));
    crypto_generichash_final (&state, digest, S_DIGEST);
    sodium_memzero (&state, sizeof state);
}

//  False: nobody has this password checked at present.
static bool
s_join (proofs_t *self, void *question, const uint8_t digest[S_DIGEST])
{
    uint64_t place = 0;
    while (place < S_WAITING
           && !(self->waiting[place].question
                && sodium_memcmp (self->waiting[place].digest, digest, S_DIGEST) == 0))
        place++;
    for (size_t at = 0; place < S_WAITING && at < S_JOINED; at++)
        if (!self->joined[at].question) {
            self->joined[at] = (s_joined_t) { question, place };
            return true;
        }
    return false;
}

static uint64_t
s_hash (const proofs_t *self, const char *text, size_t size)
{
    uint64_t hash;
    crypto_shorthash ((uint8_t *) &hash, (const uint8_t *) text, size, self->source_secret);
    return hash;
}

static password_source_t
s_source (const proofs_t *self, const char *address)
{
    const char *port = strrchr (address, ':');
    size_t size = strlen (address);
    return (password_source_t) { .address = s_hash (self, address, port ? (size_t) (port - address) : size),
                                 .connection = s_hash (self, address, size) };
}

//  Passes the next password to the actor, if it has none of ours. Sending can fail only without memory: then
//  the next turn tries again.
static void
s_send_next (proofs_t *self)
{
    if (self->unsent == PASSWORD_QUEUE_NONE)
        self->unsent = password_queue_begin (&self->queue, actor_moment ().now);
    uint64_t place = self->unsent;
    if (place == PASSWORD_QUEUE_NONE)
        return;
    const s_waiting_t *waiting = &self->waiting[place];
    bytes_t frames[] = { bytes_of (&place, sizeof place), bytes_of (waiting->texts, waiting->password_size),
                         bytes_of (waiting->texts + waiting->password_size, waiting->hash_size) };
    if (multipart_send (self->socket, bytes_of (NULL, 0), frames, 3, NULL) == 0)
        self->unsent = PASSWORD_QUEUE_NONE;
}

void
proofs_turn (proofs_t *self)
{
    if (self->unsent != PASSWORD_QUEUE_NONE)
        s_send_next (self);
    if (keyring_version (self->ring) == self->version)
        return;
    const keyring_state_t *before = self->state;
    self->state = keyring_acquire (self->ring, &self->version);
    self->port.use (self->port.arg, self->state);
    keyring_release (self->ring, before);
    sodium_memzero (self->known, sizeof self->known);
}

user_proof_t
proofs_prove (proofs_t *self, void *question, bytes_t password, const char *hash, const char *address)
{
    s_waiting_t waiting = { .question = question,
                            .password_size = password.size,
                            .hash_size = strlen (hash) + 1 };
    s_digest (self, password, hash, waiting.digest);
    if (sodium_memcmp (self->known[waiting.digest[0] % S_KNOWN], waiting.digest, S_DIGEST) == 0)
        return USER_PROOF_GOOD;
    if (s_join (self, question, waiting.digest))
        return USER_PROOF_LATER;
    waiting.texts = self->closing ? NULL : mem_alloc (waiting.password_size + waiting.hash_size);
    uint32_t place = waiting.texts
                         ? password_queue_add (&self->queue, s_source (self, address), actor_moment ().now)
                         : PASSWORD_QUEUE_NONE;
    if (place == PASSWORD_QUEUE_NONE) {
        mem_free (waiting.texts);
        s_refused++;
        return USER_PROOF_BUSY;
    }
    if (password.size)
        memcpy (waiting.texts, password.data, password.size);
    memcpy (waiting.texts + password.size, hash, waiting.hash_size);
    self->waiting[place] = waiting;
    s_send_next (self);
    return USER_PROOF_LATER;
}

bool
proofs_receive (proofs_t *self)
{
    const bytes_t *frames = self->frames.frames;
    if (!multipart_receive (&self->frames, self->socket))
        return false;
    if (self->frames.count != 2 || frames[1].size != 1 || !self->queue.checking)
        return true;
    bool good = frames[1].data[0] == 1;
    uint32_t place = password_queue_end (&self->queue, good, actor_moment ().now);
    const s_waiting_t *waiting = &self->waiting[place];
    if (good)
        memcpy (self->known[waiting->digest[0] % S_KNOWN], waiting->digest, S_DIGEST);
    s_wrong += !good;
    s_send_next (self);
    s_answer (self, place, good);
    return true;
}

uint64_t
proofs_wrong (void)
{
    return s_wrong;
}

uint64_t
proofs_refused (void)
{
    return s_refused;
}
