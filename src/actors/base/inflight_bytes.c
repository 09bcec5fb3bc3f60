//  inflight_bytes: see inflight_bytes.h. The counter is shared with libzmq's I/O threads and other actors,
//  which subtract; the last user frees it.
//  SPDX-License-Identifier: MPL-2.0
#include "inflight_bytes.h"

#include <stdatomic.h>

#include "base/tsan_annotate.h"
#include "base/mem.h"

struct inflight_bytes {
    _Atomic uint64_t bytes;
    _Atomic uint64_t holders; // References: the owner, and each message
};

typedef struct {
    inflight_bytes_t *inflight_bytes;
    zmq_msg_t message;
    _Atomic bool written; // Release and acquire for the message's data
} s_item_t;

inflight_bytes_t *
inflight_bytes_new (void)
{
    inflight_bytes_t *self = mem_alloc_zero (1, sizeof (inflight_bytes_t));
    if (self)
        atomic_store (&self->holders, 1);
    return self;
}

static void
s_release (inflight_bytes_t *self)
{
    if (atomic_fetch_sub (&self->holders, 1) == 1)
        mem_free (self);
}

void
inflight_bytes_release (inflight_bytes_t **self_p)
{
    if (*self_p)
        s_release (*self_p);
    *self_p = NULL;
}

uint64_t
inflight_bytes_bytes (const inflight_bytes_t *self)
{
    return atomic_load (&self->bytes);
}

//  Called on the thread that closes the message.
static void
s_left (void *data, void *hint)
{
    s_item_t *item = hint;
    (void) data;
    (void) atomic_load_explicit (&item->written, memory_order_acquire);
    atomic_fetch_sub (&item->inflight_bytes->bytes, zmq_msg_size (&item->message) + INFLIGHT_BYTES_EACH);
    s_release (item->inflight_bytes);
    zmq_msg_close (&item->message);
    mem_free (item);
}

bool
inflight_bytes_load (inflight_bytes_t *self, zmq_msg_t *message)
{
    s_item_t *item = mem_alloc_zero (1, sizeof (s_item_t));
    if (!item)
        return false;
    zmq_msg_init (&item->message);
    zmq_msg_move (&item->message, message);
    size_t size = zmq_msg_size (&item->message);
    item->inflight_bytes = self;
    atomic_store_explicit (&item->written, true, memory_order_release);
    if (zmq_msg_init_data (message, zmq_msg_data (&item->message), size, s_left, item) != 0) {
        zmq_msg_init (message);
        zmq_msg_move (message, &item->message);
        zmq_msg_close (&item->message);
        mem_free (item);
        return false;
    }
    atomic_fetch_add (&self->bytes, size + INFLIGHT_BYTES_EACH);
    atomic_fetch_add (&self->holders, 1);
    return true;
}

static void
s_free (void *data, void *hint)
{
    (void) hint;
    tsan_acquire (data);
    mem_free (data);
}

bool
inflight_bytes_message (buf_t *bytes, zmq_msg_t *message)
{
    if (bytes->failed)
        return false;
    if (bytes->size == 0) {
        zmq_msg_init (message);
        buf_clear (bytes);
        return true;
    }
    tsan_publish (bytes->data);
    if (zmq_msg_init_data (message, bytes->data, bytes->size, s_free, NULL) != 0)
        return false;
    *bytes = (buf_t) BUF_INIT;
    return true;
}
