//  minimal_server: does the least that any server must do for the Redis GETs and SETs of bench-load. It moves
//  the bytes and stores nothing, so its rate is the limit that the kernel, the disk and bench-load set.
//
//      bench-minimal 1|3 [DIRECTORY]
//
//  Each member is one thread, and members are connected by TCP. Clients connect to the first. Of three
//  members, each is the primary of a third of the keys, and answers a SET once another member has a copy.
//  With DIRECTORY, both also sync it to a file. In each turn, a member syncs at most once, and writes to each
//  socket at most once before and once after that. Replies may overtake each other, because all are equal.
//  SPDX-License-Identifier: MPL-2.0
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#define S_MEMBERS_MAX 3
#define S_LINKS_MAX 256
#define S_BUFFER_SIZE (2 << 20)
#define S_FILE_SIZE (16 << 20)
//  bench-load's keys have 16 bytes, and its values 100.
#define S_GET_SIZE 36
#define S_SET_SIZE 144
#define S_LAST_KEY_DIGIT 33
#define S_VALUE_REPLY_SIZE 108

typedef struct {
    size_t size;
    char data[S_BUFFER_SIZE];
} s_buffer_t;

typedef struct {
    int fd;              // 0 if the link is unused
    uint32_t generation; // Keeps late replies from reaching the next client on this link
    s_buffer_t *in, *out;
} s_link_t;

typedef enum { S_REQUEST, S_COPY, S_ACKNOWLEDGEMENT, S_REPLY } s_kind_t;

//  Between members, this precedes a request or a reply.
typedef struct {
    uint32_t generation;
    uint16_t client, size;
    uint8_t kind;
} s_header_t;

typedef struct {
    size_t index;
    int epoll, file;
    off_t offset;
    s_link_t links[S_LINKS_MAX]; // To the members by their index, and then to clients
    size_t link_count;
    s_buffer_t journal;
    s_buffer_t held[S_MEMBERS_MAX]; // Acknowledgements that wait for the sync
} s_member_t;

static s_member_t s_members[S_MEMBERS_MAX];
static size_t s_member_count;
static int s_listener;
static char s_value_reply[S_VALUE_REPLY_SIZE + 1];

static void
s_check (bool good, const char *what)
{
    if (!good) {
        fprintf (stderr, "bench-minimal: %s (%s)\n", what, strerror (errno));
        exit (1);
    }
}

static void
s_append (s_buffer_t *buffer, const void *data, size_t size)
{
    s_check (size <= S_BUFFER_SIZE - buffer->size, "too many requests are in flight");
    memcpy (buffer->data + buffer->size, data, size);
    buffer->size += size;
}

static void
s_consume (s_buffer_t *buffer, size_t size)
{
    buffer->size -= size;
    memmove (buffer->data, buffer->data + size, buffer->size);
}

static void
s_add_message (s_buffer_t *buffer, s_kind_t kind, s_header_t header, const char *data, size_t size)
{
    header.kind = (uint8_t) kind;
    header.size = (uint16_t) size;
    s_append (buffer, &header, sizeof header);
    s_append (buffer, data, size);
}

static void
s_watch (s_member_t *self, int fd, size_t number)
{
    struct epoll_event event = { .events = EPOLLIN, .data.u64 = number };
    s_check (epoll_ctl (self->epoll, EPOLL_CTL_ADD, fd, &event) == 0, "cannot watch a socket");
}

static void
s_open_link (s_member_t *self, size_t number, int fd)
{
    s_check (fd > 0 && number < S_LINKS_MAX, "cannot accept a connection");
    s_link_t *link = &self->links[number];
    if (!link->in) {
        link->in = calloc (1, sizeof *link->in);
        link->out = calloc (1, sizeof *link->out);
        s_check (link->in && link->out, "out of memory");
    }
    int on = 1;
    setsockopt (fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    link->fd = fd;
    if (number >= self->link_count)
        self->link_count = number + 1;
    s_watch (self, fd, number);
}

static void
s_close_link (s_link_t *link)
{
    close (link->fd);
    link->fd = 0;
    link->generation++;
    link->in->size = link->out->size = 0;
}

static void
s_reply (s_member_t *self, s_header_t header, const char *reply, size_t size)
{
    if (self->index > 0)
        s_add_message (self->links[0].out, S_REPLY, header, reply, size);
    else if (self->links[header.client].generation == header.generation)
        s_append (self->links[header.client].out, reply, size);
}

static void
s_log (s_member_t *self, const char *request)
{
    if (self->file)
        s_append (&self->journal, request, S_SET_SIZE);
}

//  The primary syncs in this turn, so it has done so before it can read the acknowledgement.
static void
s_execute (s_member_t *self, s_header_t header, const char *request)
{
    if (header.size == S_GET_SIZE)
        s_reply (self, header, s_value_reply, S_VALUE_REPLY_SIZE);
    else if (s_member_count == 1)
        s_reply (self, header, "+OK\r\n", 5);
    else {
        size_t backup = (self->index + 1 + (request[S_LAST_KEY_DIGIT - 2] & 1)) % S_MEMBERS_MAX;
        s_add_message (self->links[backup].out, S_COPY, header, request, S_SET_SIZE);
        s_log (self, request);
    }
}

//  Returns the size of the request, or 0 if it is incomplete.
static size_t
s_take_request (s_member_t *self, size_t client, const char *data, size_t size)
{
    if (size < S_GET_SIZE)
        return 0;
    s_check (data[0] == '*' && (data[1] == '2' || data[1] == '3'), "this is no GET or SET of bench-load");
    s_header_t header = { .generation = self->links[client].generation,
                          .client = (uint16_t) client,
                          .size = data[1] == '2' ? S_GET_SIZE : S_SET_SIZE };
    if (size < header.size)
        return 0;
    size_t hash = (size_t) data[S_LAST_KEY_DIGIT - 1] * 10 + (size_t) data[S_LAST_KEY_DIGIT];
    size_t primary = s_member_count == 1 ? 0 : hash % S_MEMBERS_MAX;
    if (primary == 0)
        s_execute (self, header, data);
    else
        s_add_message (self->links[primary].out, S_REQUEST, header, data, header.size);
    return header.size;
}

//  Returns the size of another member's message, or 0 if it is incomplete.
static size_t
s_take_message (s_member_t *self, size_t sender, const char *data, size_t size)
{
    s_header_t header;
    if (size < sizeof header)
        return 0;
    memcpy (&header, data, sizeof header);
    if (size < sizeof header + header.size)
        return 0;
    const char *body = data + sizeof header;
    if (header.kind == S_REQUEST)
        s_execute (self, header, body);
    else if (header.kind == S_COPY) {
        s_log (self, body);
        s_add_message (self->file ? &self->held[sender] : self->links[sender].out, S_ACKNOWLEDGEMENT, header,
                       "", 0);
    } else if (header.kind == S_ACKNOWLEDGEMENT)
        s_reply (self, header, "+OK\r\n", 5);
    else
        s_reply (self, header, body, header.size);
    return sizeof header + header.size;
}

static void
s_receive (s_member_t *self, size_t number)
{
    s_link_t *link = &self->links[number];
    s_buffer_t *in = link->in;
    ssize_t size = recv (link->fd, in->data + in->size, S_BUFFER_SIZE - in->size, 0);
    if (size <= 0) {
        s_check (number >= S_MEMBERS_MAX, "lost the connection to a member");
        s_close_link (link);
        return;
    }
    in->size += (size_t) size;
    size_t taken = 0, one;
    do {
        one = (number < S_MEMBERS_MAX ? s_take_message : s_take_request) (self, number, in->data + taken,
                                                                          in->size - taken);
        taken += one;
    } while (one);
    s_consume (in, taken);
}

//  Returns false if a socket was full. Blocking on it could deadlock two members.
static bool
s_flush (s_member_t *self)
{
    bool done = true;
    for (s_link_t *link = self->links; link < self->links + self->link_count; link++) {
        if (!link->fd || !link->out->size)
            continue;
        ssize_t size = send (link->fd, link->out->data, link->out->size, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (size > 0)
            s_consume (link->out, (size_t) size);
        done = done && !link->out->size;
    }
    return done;
}

static void
s_write_journal (s_member_t *self)
{
    size_t size = self->journal.size;
    if (self->offset + (off_t) size > S_FILE_SIZE)
        self->offset = 0;
    s_check (pwrite (self->file, self->journal.data, size, self->offset) == (ssize_t) size
                 && fdatasync (self->file) == 0,
             "cannot write the journal");
    self->offset += (off_t) size;
    self->journal.size = 0;
}

static void *
s_serve (void *argument)
{
    s_member_t *self = argument;
    for (bool flushed = true;;) {
        struct epoll_event events[S_LINKS_MAX];
        int count = epoll_wait (self->epoll, events, S_LINKS_MAX, flushed ? -1 : 0);
        for (int at = 0; at < count; at++) {
            size_t number = events[at].data.u64;
            if (number < S_LINKS_MAX) {
                s_receive (self, number);
                continue;
            }
            for (number = S_MEMBERS_MAX; number < S_LINKS_MAX && self->links[number].fd;)
                number++;
            s_open_link (self, number, accept (s_listener, NULL, NULL));
        }
        flushed = s_flush (self);
        if (!self->journal.size)
            continue;
        s_write_journal (self);
        for (size_t other = 0; other < s_member_count; other++)
            if (self->held[other].size) {
                s_append (self->links[other].out, self->held[other].data, self->held[other].size);
                self->held[other].size = 0;
            }
        flushed = s_flush (self);
    }
    return NULL;
}

//  The file is filled first, because a sync that also allocates blocks takes longer.
static void
s_create_journal (s_member_t *self, const char *directory)
{
    char path[PATH_MAX];
    snprintf (path, sizeof path, "%s/journal-%zu", directory, self->index);
    self->file = open (path, O_WRONLY | O_CREAT | O_EXCL, 0600);
    s_check (self->file > 0, path);
    while (self->offset < S_FILE_SIZE) {
        self->journal.size = S_BUFFER_SIZE;
        s_write_journal (self);
    }
}

int
main (int argc, char **argv)
{
    s_member_count = argc > 1 ? strtoul (argv[1], NULL, 10) : 0;
    if (!(s_member_count == 1 && argc == 2) && !(s_member_count == S_MEMBERS_MAX && argc <= 3)) {
        fputs ("usage: bench-minimal 1\n       bench-minimal 3 [DIRECTORY]\n", stderr);
        return 2;
    }
    snprintf (s_value_reply, sizeof s_value_reply, "$100\r\n%0100d\r\n", 0);
    struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr.s_addr = htonl (INADDR_LOOPBACK) };
    struct sockaddr *name = (struct sockaddr *) &address;
    socklen_t size = sizeof address;
    s_listener = socket (AF_INET, SOCK_STREAM, 0);
    s_check (bind (s_listener, name, size) == 0 && listen (s_listener, S_LINKS_MAX) == 0
                 && getsockname (s_listener, name, &size) == 0,
             "cannot listen");

    for (size_t index = 0; index < s_member_count; index++) {
        s_member_t *member = &s_members[index];
        member->index = index;
        member->epoll = epoll_create1 (0);
        if (argc == 3)
            s_create_journal (member, argv[2]);
        for (size_t other = 0; other < index; other++) {
            int fd = socket (AF_INET, SOCK_STREAM, 0);
            s_check (connect (fd, name, size) == 0, "cannot connect the members");
            s_open_link (member, other, fd);
            s_open_link (&s_members[other], index, accept (s_listener, NULL, NULL));
        }
    }
    for (size_t index = 1; index < s_member_count; index++) {
        pthread_t thread;
        errno = pthread_create (&thread, NULL, s_serve, &s_members[index]);
        s_check (errno == 0, "cannot start a thread");
    }
    s_watch (&s_members[0], s_listener, S_LINKS_MAX);
    printf ("ready client=tcp://127.0.0.1:%d\n", ntohs (address.sin_port));
    fflush (stdout);
    s_serve (&s_members[0]);
    return 0;
}
