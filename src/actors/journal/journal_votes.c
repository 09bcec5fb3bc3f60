//  journal_votes: see journal_votes.h.
//  SPDX-License-Identifier: MPL-2.0
#include "journal_votes.h"

#include <errno.h>
#include <time.h>

#include "base/mem.h"
#include "host/threads.h"

#define S_NS_PER_MS 1000000u
#define S_NS_PER_SECOND 1000000000u

typedef enum { S_IDLE, S_WRITING, S_FINISHED } s_state_t;

struct journal_votes {
    journal_load_t *disk;
    uint64_t timeout;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool stopping;
    s_state_t state;
    int error; // Result of the finished write
    //  The vote being written, or the last one. The caller leaves these alone during a write
    cluster_vote_t vote;
    uint64_t cluster;
    buf_t encoded;
};

static void *
s_run (void *arg)
{
    journal_votes_t *self = arg;
    threads_set_name ("disk-votes");
    pthread_mutex_lock (&self->mutex);
    while (self->state == S_WRITING || !self->stopping) {
        if (self->state != S_WRITING) {
            pthread_cond_wait (&self->changed, &self->mutex);
            continue;
        }
        pthread_mutex_unlock (&self->mutex);
        folder_work_begin (&self->disk->folder, DISK_WORK_VOTES);
        int error = 0;
        if (!journal_load_vote (self->disk, &self->vote, self->cluster))
            error = errno ? errno : EIO;
        folder_work_end ();
        pthread_mutex_lock (&self->mutex);
        if (self->disk->folder.tasks)
            stall_counter_advance (&self->disk->folder.tasks[DISK_WORK_VOTES], false);
        self->error = error;
        self->state = S_FINISHED;
        pthread_cond_broadcast (&self->changed);
    }
    pthread_mutex_unlock (&self->mutex);
    return NULL;
}

static void
s_free (journal_votes_t *self)
{
    pthread_cond_destroy (&self->changed);
    pthread_mutex_destroy (&self->mutex);
    buf_clear (&self->encoded);
    mem_free (self);
}

journal_votes_t *
journal_votes_new (journal_load_t *disk, uint64_t timeout)
{
    pthread_condattr_t attributes;
    journal_votes_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self) {
        errno = ENOMEM;
        return NULL;
    }
    self->disk = disk;
    self->timeout = timeout;
    pthread_mutex_init (&self->mutex, NULL);
    pthread_condattr_init (&attributes);
    pthread_condattr_setclock (&attributes, CLOCK_MONOTONIC);
    pthread_cond_init (&self->changed, &attributes);
    pthread_condattr_destroy (&attributes);
    int error = threads_start (&self->thread, s_run, self);
    if (error == 0)
        return self;
    s_free (self);
    errno = error;
    return NULL;
}

void
journal_votes_destroy (journal_votes_t **self_p)
{
    journal_votes_t *self = *self_p;
    if (!self)
        return;
    pthread_mutex_lock (&self->mutex);
    self->stopping = true;
    pthread_cond_broadcast (&self->changed);
    pthread_mutex_unlock (&self->mutex);
    pthread_join (self->thread, NULL);
    s_free (self);
    *self_p = NULL;
}

static bool
s_is_same (const cluster_vote_t *one, const cluster_vote_t *other)
{
    return memcmp (one->promised, other->promised, sizeof one->promised) == 0
           && memcmp (one->accepted, other->accepted, sizeof one->accepted) == 0
           && one->accepted_version == other->accepted_version && one->voted == other->voted
           && one->committed == other->committed && one->listed == other->listed && one->level == other->level
           && bytes_equal (one->encoded, other->encoded);
}

//  Hands the vote to the thread, and waits until it is written or the timeout has passed.
static void
s_write (journal_votes_t *self, const cluster_vote_t *vote)
{
    struct timespec deadline;
    buf_reset (&self->encoded);
    buf_add (&self->encoded, vote->encoded.data, vote->encoded.size);
    self->vote = *vote;
    self->vote.view = NULL; // The caller may free it during the write
    self->vote.encoded = buf_bytes (&self->encoded);
    self->cluster = vote->view->cluster;
    if (self->encoded.failed) {
        self->error = ENOMEM;
        self->state = S_FINISHED;
        return;
    }
    self->state = S_WRITING;
    if (self->disk->folder.tasks)
        stall_counter_expect (&self->disk->folder.tasks[DISK_WORK_VOTES]);
    pthread_cond_broadcast (&self->changed);
    clock_gettime (CLOCK_MONOTONIC, &deadline);
    uint64_t nanoseconds = (uint64_t) deadline.tv_nsec + self->timeout * S_NS_PER_MS;
    deadline.tv_sec += (time_t) (nanoseconds / S_NS_PER_SECOND);
    deadline.tv_nsec = (long) (nanoseconds % S_NS_PER_SECOND);
    while (self->state == S_WRITING)
        if (pthread_cond_timedwait (&self->changed, &self->mutex, &deadline) != 0)
            break;
}

bool
journal_votes_save (journal_votes_t *self, const cluster_vote_t *vote)
{
    int error = EINPROGRESS;
    pthread_mutex_lock (&self->mutex);
    if (self->state == S_IDLE || (self->state == S_FINISHED && !s_is_same (&self->vote, vote)))
        s_write (self, vote);
    if (self->state == S_FINISHED) {
        error = self->error;
        self->state = S_IDLE;
    }
    pthread_mutex_unlock (&self->mutex);
    errno = error;
    return error == 0;
}
