//  conn_queue: see conn_queue.h. Each lane is a list, and an event descriptor that counts its items.
//  SPDX-License-Identifier: MPL-2.0
#include "conn_queue.h"

#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/queue.h>
#include <unistd.h>

#include "base/mem.h"

typedef struct conn_item {
    moved_conn_t conn;
    STAILQ_ENTRY (conn_item) link;
} conn_item_t;

struct conn_lane {
    int fd;
    pthread_mutex_t lock;
    STAILQ_HEAD (, conn_item) items;
};

void
moved_conn_close (moved_conn_t *self)
{
    tls_destroy (&self->tls);
    close (self->fd);
    buf_clear (&self->in);
    curve_destroy (&self->peer.curve);
}

bool
conn_queue_open (conn_queue_t *self, uint32_t lanes)
{
    for (self->lane = mem_alloc_zero (lanes, sizeof *self->lane); self->lane && self->lanes < lanes;) {
        struct conn_lane *lane = &self->lane[self->lanes];
        if ((lane->fd = eventfd (0, EFD_CLOEXEC | EFD_NONBLOCK | EFD_SEMAPHORE)) < 0)
            break;
        pthread_mutex_init (&lane->lock, NULL);
        STAILQ_INIT (&lane->items);
        self->lanes++;
    }
    return self->lanes == lanes;
}

void
conn_queue_close (conn_queue_t *self)
{
    moved_conn_t conn;
    while (self->lanes) {
        uint32_t lane = --self->lanes;
        while (conn_queue_take (self, lane, &conn))
            moved_conn_close (&conn);
        close (self->lane[lane].fd);
        pthread_mutex_destroy (&self->lane[lane].lock);
    }
    mem_free (self->lane);
    self->lane = NULL;
}

int
conn_queue_descriptor (const conn_queue_t *self, uint32_t lane)
{
    return self->lane[lane].fd;
}

static uint32_t
s_choose_lane (conn_queue_t *self)
{
    uint32_t stuck = self->stuck ? *self->stuck : 0, lane = (uint32_t) (self->next++ % self->lanes);
    for (uint32_t tries = 1; tries < self->lanes && stuck >> lane & 1; tries++)
        lane = (lane + 1) % self->lanes;
    return lane;
}

bool
conn_queue_put (conn_queue_t *self, const moved_conn_t *conn)
{
    conn_item_t *item = self->lanes ? mem_alloc (sizeof *item) : NULL;
    if (!item)
        return false;
    struct conn_lane *lane = &self->lane[s_choose_lane (self)];
    item->conn = *conn;
    pthread_mutex_lock (&lane->lock);
    STAILQ_INSERT_TAIL (&lane->items, item, link);
    pthread_mutex_unlock (&lane->lock);
    eventfd_write (lane->fd, 1);
    return true;
}

bool
conn_queue_take (const conn_queue_t *self, uint32_t lane, moved_conn_t *conn)
{
    struct conn_lane *from = &self->lane[lane];
    eventfd_t one;
    if (eventfd_read (from->fd, &one) != 0)
        return false;
    pthread_mutex_lock (&from->lock);
    conn_item_t *item = STAILQ_FIRST (&from->items);
    STAILQ_REMOVE_HEAD (&from->items, link);
    pthread_mutex_unlock (&from->lock);
    *conn = item->conn;
    mem_free (item);
    return true;
}
