//  actor_reply: see actor_reply.h.
//  SPDX-License-Identifier: MPL-2.0
#include "actor_reply.h"

const char *
actor_reply_error (const zgrid_entry_t *entry)
{
    return entry->status == ZGRID_OK ? "" : entry->error ? entry->error : zgrid_status_text (entry->status);
}

//  Adds a frame and a letter for each value. The protocol's decoder has already limited the depth.
static void
s_flatten (zmsg_t *frames, const zgrid_reply_t *reply, buf_t *shape) // NOLINT(misc-no-recursion)
{
    static const char letters[] = { [ZGRID_REPLY_NIL] = 'z',
                                    [ZGRID_REPLY_INTEGER] = 'i',
                                    [ZGRID_REPLY_REAL] = 'f',
                                    [ZGRID_REPLY_BYTES] = 's',
                                    [ZGRID_REPLY_ARRAY] = '[' };
    buf_add (shape, &letters[reply->type], 1);
    if (reply->type == ZGRID_REPLY_ARRAY) {
        for (size_t at = 0; at < reply->count; at++)
            s_flatten (frames, &reply->elements[at], shape);
        buf_add_text (shape, "]");
    } else if (reply->type == ZGRID_REPLY_REAL) {
        char text[CLIENT_REAL_SIZE];
        client_print_real (reply->real, text);
        zmsg_addstr (frames, text);
    } else if (reply->type == ZGRID_REPLY_INTEGER)
        zmsg_addstrf (frames, "%" PRId64, reply->integer);
    else
        zmsg_addmem (frames, reply->bytes.data, reply->bytes.size);
}

static int
s_add_result (zmsg_t *frames, const zgrid_entry_t *entry, bool is_encoded, actor_frames_t form)
{
    buf_t memory = BUF_INIT, shape = BUF_INIT;
    zgrid_reply_t reply;
    int status = command_decode (entry, is_encoded, &memory, &reply);
    if (status == ZGRID_OK) {
        s_flatten (frames, &reply, &shape);
        if (form == FRAMES_PAGE)
            zmsg_pushstrf (frames, "%" PRIu64, (uint64_t) entry->integer);
        else if (form == FRAMES_RESULT && reply.type == ZGRID_REPLY_ARRAY)
            zmsg_pushmem (frames, shape.data, shape.size);
        status = shape.failed ? ZGRID_NOMEM : reply.type == ZGRID_REPLY_NIL ? ZGRID_NOTFOUND : ZGRID_OK;
    }
    buf_clear (&memory);
    buf_clear (&shape);
    return status;
}

//  Adds the value, and then the additional frames. Returns the status of the reply.
static int
s_add_frames (zmsg_t *frames, actor_form_t form, const zgrid_entry_t *entry, bool is_encoded)
{
    zgrid_queue_stats_t stats;
    zgrid_job_t job;
    if (form.frames == FRAMES_TTL) {
        zmsg_addmem (frames, entry->value.data, entry->value.size);
        zmsg_addstrf (frames, "%" PRId64, entry->ttl_ms);
    } else if (form.frames == FRAMES_JOB) {
        if (!reply_parse_job (entry, &job))
            return ZGRID_MAYBE;
        zmsg_addmem (frames, job.value.data, job.value.size);
        zmsg_addstr (frames, job.receipt);
        zmsg_addstrf (frames, "%" PRIu32, reply_attempts (entry));
        if (entry->error)
            zmsg_addstr (frames, entry->error);
    } else if (form.frames == FRAMES_STATS) {
        if (!queue_parse_stats (entry, &stats))
            return ZGRID_WRONGTYPE;
        const uint64_t counts[] = { stats.ready, stats.leased, stats.delayed, stats.dead };
        for (size_t at = 0; at < sizeof counts / sizeof counts[0]; at++)
            zmsg_addstrf (frames, "%" PRIu64, counts[at]);
    } else
        return s_add_result (frames, entry, is_encoded, form.frames);
    return ZGRID_OK;
}

void
actor_reply_send (zsock_t *pipe, zframe_t *tag, actor_form_t form, zgrid_entry_t entry, bool is_encoded)
{
    char digits[24];
    zmsg_t *frames = NULL;
    zframe_t *first = NULL;
    bytes_t value = request_bytes (entry.value);
    bool is_integer = !value.data && (entry.has_value || op_info (form.op)->answer == ANSWER_INT);
    if (form.frames != FRAMES_PLAIN && (entry.status == ZGRID_OK || is_encoded)) {
        frames = zmsg_new ();
        int status = s_add_frames (frames, form, &entry, is_encoded);
        entry.status = entry.status ? entry.status : status;
        first = zmsg_pop (frames);
        value = czmq_bytes (first);
    } else if (is_integer && entry.status == ZGRID_OK)
        value = bytes_of (digits, (size_t) snprintf (digits, sizeof digits, "%" PRId64, entry.integer));
    czmq_actor_send (pipe, frames ? "bsb8sm" : "bsb8s", czmq_bytes (tag).data, czmq_bytes (tag).size,
                     zgrid_status_name (entry.status), value.data, value.size, entry.version,
                     actor_reply_error (&entry), frames);
    zframe_destroy (&first);
    zmsg_destroy (&frames);
}
