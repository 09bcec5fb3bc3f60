//  delivery: the program's side of a job whose lease is renewed by the renewer's thread.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>

#include "base/mem.h"
#include "renewer.h"

#define S_DELIVERIES_MAX 4096u

//  Takes the mutex. Returns false in a forked child, where the jobs still belong to the parent.
static bool
s_enter (renewer_t *renewer)
{
    if (renewer->forks != descriptor_forks ())
        return false;
    pthread_mutex_lock (&renewer->mutex);
    return true;
}

const zgrid_job_t *
zgrid_delivery_job (const zgrid_delivery_t *self)
{
    return &self->lease.job;
}

uint32_t
zgrid_delivery_attempts (const zgrid_delivery_t *self)
{
    return self->attempts;
}

const char *
zgrid_delivery_reason (const zgrid_delivery_t *self)
{
    return self->reason;
}

int
zgrid_delivery_wait (zgrid_delivery_t *self, int timeout_ms)
{
    uint64_t until = wait_deadline (timeout_ms);
    if (!s_enter (self->renewer))
        return ZGRID_UNAVAILABLE;
    while (job_renewal_is_held (&self->lease) && !renewer_is_over (self->renewer, until))
        renewer_sleep (self->renewer, until);
    //  After the process was paused, the program may run before the renewer's thread does.
    job_renewal_check (&self->lease);
    delivery_steps_signal (self);
    int status = self->lease.status;
    pthread_mutex_unlock (&self->renewer->mutex);
    return status;
}

int
zgrid_delivery_status (zgrid_delivery_t *self)
{
    return zgrid_delivery_wait (self, 0);
}

const char *
zgrid_delivery_error (zgrid_delivery_t *self)
{
    if (!s_enter (self->renewer))
        return "the job belongs to the parent process";
    job_renewal_check (&self->lease);
    //  A final reason never changes, so it can be read without the mutex.
    const char *error = background_has_ended (&self->lease.work) ? self->lease.work.why : "";
    pthread_mutex_unlock (&self->renewer->mutex);
    return error;
}

int
zgrid_delivery_fd (zgrid_delivery_t *self)
{
    if (!s_enter (self->renewer))
        return -1;
    if (self->event.number < 0 && descriptor_open_event (&self->event))
        delivery_steps_signal (self);
    int number = self->event.number;
    pthread_mutex_unlock (&self->renewer->mutex);
    return number;
}

void
zgrid_delivery_destroy (zgrid_delivery_t **self_p)
{
    zgrid_delivery_t *self = *self_p;
    *self_p = NULL;
    if (!self || !s_enter (self->renewer))
        return;
    renewer_t *renewer = self->renewer;
    self->unwanted = self->destroyed = true;
    if (self->retired)
        delivery_steps_free (self);
    else if (job_renewal_is_held (&self->lease))
        renewer_wake (renewer);
    renewer_unlock_and_release (renewer);
}

//  ------------------------------------------------------------------------------------------------
//  Following the program's acknowledgments

//  Returns the delivery that a record acknowledges or releases, or NULL.
static zgrid_delivery_t *
s_find_settled (const renewer_t *renewer, const request_t *record)
{
    options_t options;
    const char *why;
    if (record->op != OP_ACK || !options_decode (record->options, &options, &why)
        || (options.given & OPT_TTLS))
        return NULL;
    bytes_t receipt = record->value.bytes;
    if (record->value.kind == VALUE_TREE) {
        mp_reader_t reader = mp_of (receipt);
        uint32_t fields;
        if (!mp_array (&reader, &fields) || !mp_bytes (&reader, &receipt))
            return NULL;
    } else if (record->value.kind != VALUE_BYTES)
        return NULL;
    zgrid_delivery_t *self;
    LIST_FOREACH (self, &renewer->deliveries, place)
        if (bytes_equal (receipt, bytes_str (self->lease.job.receipt)) && bytes_equal (record->key, self->key)
            && bytes_equal (record->map, bytes_str (self->map)))
            break;
    return self;
}

static void
s_track_acks (zgrid_client_t *client, client_request_t *item, int status)
{
    renewer_t *renewer = client->renewer;
    mp_reader_t reader = mp_of (bytes_of (item->data, item->size));
    request_t record;
    uint32_t count = 1;
    if (item->op == OP_TRANSACT && wire_next_request (&reader, &record) == WIRE_RECORD)
        count = record.value.kind == VALUE_TREE ? request_open_transaction (record.value.bytes, &reader) : 0;
    bool has_ended = item->settles;
    item->settles = false;
    if (!s_enter (renewer))
        return;
    while (count-- && wire_next_request (&reader, &record) == WIRE_RECORD) {
        zgrid_delivery_t *self = s_find_settled (renewer, &record);
        if (self && has_ended)
            job_renewal_settle (&self->lease, status);
        else if (self) {
            self->lease.settling++;
            item->settles = true;
        }
    }
    if (has_ended)
        renewer_wake (renewer);
    pthread_mutex_unlock (&renewer->mutex);
}

//  ------------------------------------------------------------------------------------------------
//  Taking

static int
s_take (zgrid_delivery_t *self, zgrid_client_t *client, const zgrid_delivery_options_t *options)
{
    bytes_t map = bytes_str (self->map);
    if (!self->map || !self->key.data)
        return client_fail (client, ZGRID_NOMEM, "TAKE", map, NULL);
    pthread_mutex_lock (&self->renewer->mutex);
    bool has_room = self->renewer->delivery_count < S_DELIVERIES_MAX;
    pthread_mutex_unlock (&self->renewer->mutex);
    if (!has_room)
        return client_fail (client, ZGRID_BUSY, "TAKE", map, "a client can have at most 4,096 deliveries");
    queue_taken_t taken;
    int status = queue_take (client, map, self->key, options, &taken);
    if (status != ZGRID_OK)
        return status;
    taken.job.value.data = kept_copy (&self->copies, request_bytes (taken.job.value));
    self->reason = taken.entry.error ? kept_copy (&self->copies, bytes_str (taken.entry.error)) : "";
    self->attempts = reply_attempts (&taken.entry);
    self->lease = job_renewal_begin (client, self->map, self->key, taken.job, options->lease_ms,
                                     taken.asked_at);
    return taken.job.value.data && self->reason ? status
                                                : client_fail (client, ZGRID_NOMEM, "TAKE", map, NULL);
}

int
zgrid_delivery_take (zgrid_delivery_t **self_p, zgrid_client_t *client, const char *map, zgrid_bytes_t key,
                     const zgrid_delivery_options_t *options)
{
    zgrid_delivery_options_t given = ZGRID_DELIVERY_OPTIONS_INIT;
    bytes_t name = bytes_str (map);
    *self_p = NULL;
    if (options)
        memcpy (&given, options, MIN (options->size, sizeof given));
    if (!map || (key.size && !key.data) || (options && options->size < sizeof options->size))
        return client_fail (client, ZGRID_MALFORMED, "TAKE", name, "the map, key or options are not set");
    if (!client_claim (client) || client->closing)
        return client_fail (client, ZGRID_UNAVAILABLE, "TAKE", name, "the client is being destroyed");
    renewer_t *renewer = renewer_of (client);
    zgrid_delivery_t *self = renewer ? mem_alloc_zero (1, sizeof *self) : NULL;
    if (!self)
        return client_fail (client, ZGRID_NOMEM, "TAKE", name, "out of memory, threads or file descriptors");
    self->renewer = renewer;
    self->event = DESCRIPTOR_CLOSED;
    self->timeout_ms = client->timeout_ms;
    self->map = kept_copy (&self->copies, name);
    self->key = bytes_of (kept_copy (&self->copies, request_bytes (key)), key.size);
    int status = s_take (self, client, &given);
    if (status != ZGRID_OK) {
        delivery_steps_free (self);
        return status;
    }
    client->track_acks = s_track_acks;
    pthread_mutex_lock (&renewer->mutex);
    LIST_INSERT_HEAD (&renewer->deliveries, self, place);
    renewer->delivery_count++;
    renewer->references++;
    renewer_wake (renewer);
    pthread_mutex_unlock (&renewer->mutex);
    *self_p = self;
    return ZGRID_OK;
}
