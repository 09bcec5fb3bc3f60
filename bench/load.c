//  load: one load generator for every peer, so that the client costs the same: connections on plain sockets,
//  one thread, and on each connection a number of requests that are sent together and awaited together.
//
//      bench-load [OPTION...] PROTOCOL PORT CONNECTIONS DEPTH get|put|fill|pair SECONDS [KEYS]
//
//  PROTOCOL: zgrid (a message for each request), batch (one message for all), redis, memcached, echo (as many
//  bytes as redis, which come back). `fill` writes every key in order, and stops after the last one. `pair`
//  writes two keys in a transaction: TRANSACT with a session, or MULTI, SET, SET and EXEC. SIGTERM ends a run
//  early. Prints one JSON object; times are those of the whole DEPTH. With -c, Redis requests are the given
//  commands instead of GET and SET.
//  SPDX-License-Identifier: MPL-2.0
#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/buf.h"
#include "data/partition/dedup.h"
#include "protocol/status.h"
#include "protocol/wire.h"
#include "protocol/zmtp/zmtp.h"

#define S_VALUE 100
#define S_TIMES_MAX (1u << 22)
#define S_EVENTS 256
#define S_TIMEOUT_SECONDS 10
#define S_COMMANDS_MAX 4
#define S_PAIR_LINES 6 // OK, QUEUED twice, and an array of two OKs
#define S_WAIT "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n"
#define S_WAITAOF(replicas) "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n" replicas "\r\n$1\r\n0\r\n"

typedef enum { S_ZGRID, S_BATCH, S_REDIS, S_MEMCACHED, S_ECHO, S_PROTOCOLS } s_protocol_t;

typedef struct {
    int fd;
    zmtp_t peer;
    buf_t in;
    size_t taken; // Of `in`
    size_t left;  // Replies that are still expected
    size_t bytes; // Of the requests, for the echo
    uint64_t began;
    uint8_t session[SESSION_SIZE]; // For transactions
    uint64_t answered;             // Requests so far, which is what the session's IDs count
} s_conn_t;

typedef struct {
    s_protocol_t protocol;
    uint16_t port;
    size_t depth, keys;
    uint32_t *numbers; // The keys to use, or NULL for all from 0 to keys - 1
    bool put, fill, pair;
    buf_t commands[S_COMMANDS_MAX]; // Those of -c, in RESP, with their placeholders
    size_t command_count;
    const char *wait; // A Redis command that follows each DEPTH of SETs, or NULL
    size_t wait_replies;
    const char *user, *secret;
    const curve_config_t *curve;
    uint64_t random;
    buf_t out, body, pair_value;
    char value[S_VALUE];
    uint64_t drawn; // Keys that `fill` has used
    uint64_t sent, misses, errors;
} s_load_t;

static volatile sig_atomic_t s_stopped;

static void
s_stop (int signal)
{
    s_stopped = signal;
}

static void
s_fail (const char *what)
{
    fprintf (stderr, "bench-load: %s: %s\n", what, errno ? strerror (errno) : "unexpected reply");
    exit (1);
}

static uint64_t
s_now (void)
{
    struct timespec now;
    clock_gettime (CLOCK_MONOTONIC, &now);
    return (uint64_t) now.tv_sec * 1000000000 + (uint64_t) now.tv_nsec;
}

static void
s_send (const s_conn_t *conn, bytes_t bytes)
{
    while (bytes.size) {
        ssize_t size = send (conn->fd, bytes.data, bytes.size, MSG_NOSIGNAL);
        if (size <= 0)
            s_fail ("send");
        bytes = bytes_of (bytes.data + size, bytes.size - (size_t) size);
    }
}

static void
s_read (s_conn_t *conn)
{
    if (conn->taken == conn->in.size) {
        buf_reset (&conn->in);
        conn->taken = 0;
    }
    if (!buf_reserve (&conn->in, 65536))
        s_fail ("memory");
    ssize_t size = recv (conn->fd, conn->in.data + conn->in.size, conn->in.room - conn->in.size, 0);
    if (size <= 0)
        s_fail ("receive");
    conn->in.size += (size_t) size;
}

static void
s_log_in (const s_load_t *self, s_conn_t *conn)
{
    char text[512];
    snprintf (text, sizeof text, "AUTH %.200s %.200s\r\n", self->user, self->secret);
    s_send (conn, bytes_str (text));
    do
        s_read (conn);
    while (conn->in.data[conn->in.size - 1] != '\n');
    if (conn->in.data[0] != '+')
        s_fail ("AUTH");
    conn->taken = conn->in.size;
}

static void
s_shake_hands (const s_load_t *self, s_conn_t *conn)
{
    buf_t out = BUF_INIT;
    const char *fault = NULL;
    curve_t *curve = self->curve ? curve_new (self->curve, false) : NULL;
    if (self->curve && !curve)
        s_fail ("memory");
    zmtp_connect (&conn->peer, curve, &out);
    s_send (conn, buf_bytes (&out));
    while (conn->peer.state != ZMTP_OPEN) {
        buf_reset (&out);
        bytes_t rest = bytes_of (conn->in.data + conn->taken, conn->in.size - conn->taken);
        size_t size = zmtp_handshake (&conn->peer, rest, &out, &fault);
        if (fault)
            s_fail (fault);
        conn->taken += size;
        s_send (conn, buf_bytes (&out));
        if (size == 0)
            s_read (conn);
    }
    buf_clear (&out);
}

static void
s_connect (const s_load_t *self, s_conn_t *conn)
{
    struct sockaddr_in to = { .sin_family = AF_INET, .sin_addr.s_addr = htonl (INADDR_LOOPBACK) };
    int on = 1;
    to.sin_port = htons (self->port);
    *conn = (s_conn_t) { .fd = socket (AF_INET, SOCK_STREAM, 0) };
    if (connect (conn->fd, (struct sockaddr *) &to, sizeof to) != 0)
        s_fail ("connect");
    setsockopt (conn->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    struct timeval timeout = { .tv_sec = S_TIMEOUT_SECONDS };
    setsockopt (conn->fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    if (self->protocol <= S_BATCH)
        s_shake_hands (self, conn);
    else if (self->protocol == S_REDIS && self->secret)
        s_log_in (self, conn);
}

//  Adds `body` to `out` as one ZMTP message.
static void
s_add_message (s_load_t *self, s_conn_t *conn)
{
    bytes_t body = buf_bytes (&self->body);
    if (self->curve)
        zmtp_write_sealed (&conn->peer, &self->out, &body, 1);
    else
        zmtp_write (&self->out, &body, 1);
}

static uint64_t
s_random (s_load_t *self)
{
    self->random ^= self->random << 13;
    self->random ^= self->random >> 7;
    self->random ^= self->random << 17;
    return self->random;
}

static size_t
s_next_key (s_load_t *self)
{
    size_t index = (self->fill ? self->drawn++ : s_random (self)) % self->keys;
    return self->numbers ? self->numbers[index] : index;
}

static void
s_add_bulk (buf_t *out, const char *data, size_t size)
{
    char header[32];
    buf_add (out, header, (size_t) snprintf (header, sizeof header, "$%zu\r\n", size));
    buf_add (out, data, size);
    buf_add (out, "\r\n", 2);
}

//  Adds a command of -c to `out`, and replaces its placeholders.
static void
s_request_command (s_load_t *self, bytes_t command)
{
    const char *next = (const char *) command.data, *end = next + command.size;
    for (const char *mark; (mark = memchr (next, '%', (size_t) (end - next))); next = mark + 2) {
        char word[32];
        buf_add (&self->out, next, (size_t) (mark - next));
        int size = mark[1] == 'k'   ? snprintf (word, sizeof word, "k%015zu", s_next_key (self))
                   : mark[1] == 'r' ? snprintf (word, sizeof word, "%" PRIu64, s_random (self) % self->keys)
                                    : snprintf (word, sizeof word, "%" PRIu64, s_now ());
        s_add_bulk (&self->out, word, (size_t) size);
    }
    buf_add (&self->out, next, (size_t) (end - next));
}

//  Adds one request to `out`. Native requests use the map that holds Redis database 0.
static void
s_request (s_load_t *self, s_conn_t *conn, uint64_t id)
{
    char key[32], text[256];
    self->sent++;
    if (self->command_count) {
        s_request_command (self,
                           buf_bytes (&self->commands[(conn->answered + id - 1) % self->command_count]));
        return;
    }
    snprintf (key, sizeof key, "k%015zu", s_next_key (self));
    if (self->protocol <= S_BATCH) {
        bytes_t name = bytes_of (key, 16);
        value_t value = value_bytes (bytes_of (self->value, S_VALUE));
        if (self->protocol == S_ZGRID) {
            buf_reset (&self->body);
            wire_begin (&self->body);
        }
        wire_request (&self->body, id, self->put ? OP_PUT : OP_GET, bytes_str ("default"), &name,
                      self->put ? &value : NULL, NULL);
        if (self->protocol == S_ZGRID)
            s_add_message (self, conn);
        return;
    }
    int size = self->protocol == S_MEMCACHED ? snprintf (
                   text, sizeof text, self->put ? "set %s 0 0 %d\r\n" : "get %s\r\n", key, S_VALUE)
               : self->put
                   ? snprintf (text, sizeof text, "*3\r\n$3\r\nSET\r\n$16\r\n%s\r\n$%d\r\n", key, S_VALUE)
                   : snprintf (text, sizeof text, "*2\r\n$3\r\nGET\r\n$16\r\n%s\r\n", key);
    buf_add (&self->out, text, (size_t) size);
    if (self->put) {
        buf_add (&self->out, self->value, S_VALUE);
        buf_add (&self->out, "\r\n", 2);
    }
}

static void
s_request_pair (s_load_t *self, s_conn_t *conn, uint64_t id)
{
    if (self->protocol == S_REDIS) {
        buf_add_text (&self->out, "*1\r\n$5\r\nMULTI\r\n");
        s_request (self, conn, id);
        s_request (self, conn, id);
        buf_add_text (&self->out, "*1\r\n$4\r\nEXEC\r\n");
        return;
    }
    buf_t *tree = &self->pair_value;
    buf_reset (tree);
    wire_add_array (tree, 2);
    wire_add_array (tree, 0);
    wire_add_array (tree, 2);
    for (uint64_t at = 1; at <= 2; at++) {
        char key[32];
        self->sent++;
        snprintf (key, sizeof key, "k%015zu", s_next_key (self));
        bytes_t name = bytes_of (key, 16);
        value_t value = value_bytes (bytes_of (self->value, S_VALUE));
        wire_request (tree, at, OP_PUT, bytes_str ("default"), &name, &value, NULL);
    }
    options_t options = { .given = OPT_session | OPT_ack,
                          .session = value_bytes (bytes_of (conn->session, SESSION_SIZE)),
                          .ack = conn->answered + 1 };
    buf_reset (&self->body);
    wire_begin (&self->body);
    wire_request (&self->body, conn->answered + id, OP_TRANSACT, bytes_of (NULL, 0), NULL,
                  &(value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (tree) }, &options);
    s_add_message (self, conn);
}

static void
s_ask (s_load_t *self, s_conn_t *conn)
{
    buf_reset (&self->out);
    buf_reset (&self->body);
    wire_begin (&self->body);
    for (size_t at = 0; at < self->depth; at++)
        (self->pair ? s_request_pair : s_request) (self, conn, at + 1);
    conn->answered += self->depth;
    if (self->protocol == S_BATCH)
        s_add_message (self, conn);
    conn->left = self->depth * (self->pair && self->protocol == S_REDIS ? S_PAIR_LINES : 1);
    if (self->put && self->wait) {
        buf_add (&self->out, self->wait, strlen (self->wait));
        conn->left += self->wait_replies;
    }
    conn->bytes = self->out.size;
    conn->began = s_now ();
    s_send (conn, buf_bytes (&self->out));
}

//  Keeps the session in a reply to HELLO.
static void
s_take_session (s_conn_t *conn, bytes_t hello)
{
    mp_reader_t reader = mp_of (hello);
    uint32_t pairs = 0;
    bytes_t name, session;
    (void) mp_map (&reader, &pairs);
    while (pairs-- && mp_bytes (&reader, &name))
        if (!bytes_equal (name, bytes_str ("session")))
            (void) mp_skip (&reader);
        else if (mp_bytes (&reader, &session) && session.size == SESSION_SIZE)
            memcpy (conn->session, session.data, SESSION_SIZE);
}

static size_t
s_take_message (s_load_t *self, s_conn_t *conn, bytes_t rest)
{
    zmtp_frame_t frame;
    if (!zmtp_frame (rest, &frame) || rest.size - frame.header < frame.size)
        return 0;
    if (self->curve && !zmtp_unseal (&conn->peer, conn->in.data + conn->taken, &frame))
        s_fail ("decrypt");
    mp_reader_t reader;
    reply_t reply;
    if (!wire_open (bytes_of (rest.data + frame.header, frame.size), &reader))
        s_fail ("reply");
    while (wire_next_reply (&reader, &reply) == WIRE_RECORD) {
        if (reply.value.kind == VALUE_TREE)
            s_take_session (conn, reply.value.bytes);
        self->misses += reply.status == ZGRID_NOTFOUND;
        if (reply.status != ZGRID_OK && reply.status != ZGRID_NOTFOUND && self->errors++ == 0)
            fprintf (stderr, "bench-load: first error: %s\n", status_name ((int) reply.status));
        conn->left--;
    }
    return frame.header + frame.size;
}

//  A reply of redis-server or memcached: a line, and behind some of them a value.
static size_t
s_take_text (s_load_t *self, s_conn_t *conn, bytes_t rest)
{
    const uint8_t *end = memchr (rest.data, '\n', rest.size);
    if (!end)
        return 0;
    size_t size = (size_t) (end + 1 - rest.data);
    bool empty = rest.data[0] == 'E' && rest.data[1] == 'N'; // END
    bool value = rest.data[0] == 'V' || (rest.data[0] == '$' && rest.data[1] != '-');
    if (value)
        size += S_VALUE + 2 + (self->protocol == S_MEMCACHED ? 5 : 0);
    if (size > rest.size)
        return 0;
    self->misses += empty || (rest.data[0] == '$' && !value);
    //  The errors of memcached begin with ERROR, CLIENT_ERROR and SERVER_ERROR
    bool error = rest.data[0] == '-' || rest.data[0] == 'C' || rest.data[1] == 'R' || rest.data[1] == 'E';
    if (error && self->errors++ == 0)
        fprintf (stderr, "bench-load: first error: %.*s", (int) size, (const char *) rest.data);
    conn->left--;
    return size;
}

//  One item of the reply to a command of -c. The items of an array are counted as further replies.
static size_t
s_take_item (s_load_t *self, s_conn_t *conn, bytes_t rest)
{
    const uint8_t *end = memchr (rest.data, '\n', rest.size);
    if (!end)
        return 0;
    size_t size = (size_t) (end + 1 - rest.data);
    bool bulk = rest.data[0] == '$', array = rest.data[0] == '*';
    long length = bulk || array ? strtol ((const char *) rest.data + 1, NULL, 10) : 0;
    if (bulk && length >= 0)
        size += (size_t) length + 2;
    if (size > rest.size)
        return 0;
    self->misses += length < 0 || (array && length == 0);
    if (rest.data[0] == '-' && self->errors++ == 0)
        fprintf (stderr, "bench-load: first error: %.*s", (int) size, (const char *) rest.data);
    if (array && length > 0)
        conn->left += (size_t) length;
    conn->left--;
    return size;
}

//  Takes the replies that are there.
static void
s_take (s_load_t *self, s_conn_t *conn)
{
    while (conn->left) {
        bytes_t rest = bytes_of (conn->in.data + conn->taken, conn->in.size - conn->taken);
        size_t size = rest.size;
        if (size && self->protocol != S_ECHO)
            size = self->protocol <= S_BATCH ? s_take_message (self, conn, rest)
                   : self->command_count     ? s_take_item (self, conn, rest)
                                             : s_take_text (self, conn, rest);
        if (size == 0)
            return;
        conn->taken += size;
        if (self->protocol == S_ECHO && (conn->bytes -= size) == 0)
            conn->left = 0;
    }
}

static void
s_open_session (s_load_t *self, s_conn_t *conn)
{
    buf_reset (&self->out);
    buf_reset (&self->body);
    wire_begin (&self->body);
    wire_request (&self->body, 1, OP_HELLO, bytes_of (NULL, 0), NULL, NULL, NULL);
    s_add_message (self, conn);
    s_send (conn, buf_bytes (&self->out));
    for (conn->left = 1; conn->left; s_take (self, conn))
        s_read (conn);
}

static int
s_compare (const void *one, const void *other)
{
    uint32_t a = *(const uint32_t *) one, b = *(const uint32_t *) other;
    return (a > b) - (a < b);
}

//  Waits for replies. WAIT and WAITAOF ask the replica for just one acknowledgement, which it sends before it
//  syncs. If all clients are blocked, nothing asks again until the periodic one, up to a second later. To
//  keep that from flattering zgrid, each silent millisecond sends a WAIT that cannot succeed on `spare`.
static int
s_poll (const s_load_t *self, int epoll, struct epoll_event *events, const s_conn_t *spare)
{
    int step = self->put && self->wait ? 1 : S_TIMEOUT_SECONDS * 1000;
    for (int waited = 0; waited < S_TIMEOUT_SECONDS * 1000; waited += step) {
        if (waited)
            s_send (spare, bytes_str ("WAIT 3 1\r\n"));
        int count = epoll_wait (epoll, events, S_EVENTS, step);
        if (count != 0)
            return count;
    }
    errno = ETIMEDOUT;
    s_fail ("receive");
    return 0;
}

static void
s_run (s_load_t *self, size_t connections, double seconds)
{
    s_conn_t *conns = calloc (connections, sizeof *conns);
    uint32_t *times = malloc (S_TIMES_MAX * sizeof *times);
    int epoll = epoll_create1 (0);
    if (!conns || !times || epoll < 0)
        s_fail ("memory");
    for (size_t at = 0; at < connections; at++) {
        s_connect (self, &conns[at]);
        if (self->pair && self->protocol == S_ZGRID)
            s_open_session (self, &conns[at]);
        struct epoll_event event = { .events = EPOLLIN, .data.ptr = &conns[at] };
        epoll_ctl (epoll, EPOLL_CTL_ADD, conns[at].fd, &event);
    }
    s_conn_t spare = { .fd = -1 };
    if (self->wait)
        s_connect (self, &spare);
    uint64_t began = s_now (), end = began + (uint64_t) (seconds * 1e9), now = began, rounds = 0;
    for (size_t at = 0; at < connections; at++)
        s_ask (self, &conns[at]);
    //  The last requests are awaited and counted, so that they do not burden the next measurement
    for (size_t active = connections; active;) {
        struct epoll_event events[S_EVENTS];
        int count = s_poll (self, epoll, events, &spare);
        for (int at = 0; at < count; at++) {
            s_conn_t *conn = events[at].data.ptr;
            s_read (conn);
            s_take (self, conn);
            if (conn->left)
                continue;
            now = s_now ();
            times[rounds++ % S_TIMES_MAX] = (uint32_t) ((now - conn->began) / 10);
            if (s_stopped
                || (self->fill ? self->drawn >= self->keys || self->sent >= self->keys : now >= end))
                active--;
            else
                s_ask (self, conn);
        }
    }
    size_t known = rounds < S_TIMES_MAX ? rounds : S_TIMES_MAX;
    qsort (times, known, sizeof *times, s_compare);
    double rate = (double) rounds * (double) self->depth / ((double) (now - began) / 1e9);
    printf ("{\"per_second\": %.0f, \"p50_us\": %.2f, \"p99_us\": %.2f, ", rate,
            known ? times[known / 2] / 100.0 : 0, known ? times[known * 99 / 100] / 100.0 : 0);
    printf ("\"requests\": %llu, \"misses\": %llu, \"errors\": %llu}\n", (unsigned long long) self->sent,
            (unsigned long long) self->misses, (unsigned long long) self->errors);
}

//  The peer of `echo`: sends back what it receives.
static void
s_serve_echo (uint16_t port)
{
    struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl (INADDR_LOOPBACK) };
    int listener = socket (AF_INET, SOCK_STREAM, 0), epoll = epoll_create1 (0), on = 1;
    static char s_bytes[1 << 18];
    at.sin_port = htons (port);
    setsockopt (listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind (listener, (struct sockaddr *) &at, sizeof at) != 0 || listen (listener, 1024) != 0)
        s_fail ("bind");
    struct epoll_event events[S_EVENTS] = { { .events = EPOLLIN, .data.fd = listener } };
    epoll_ctl (epoll, EPOLL_CTL_ADD, listener, events);
    printf ("ready client=tcp://127.0.0.1:%u\n", port);
    fflush (stdout);
    for (;;) {
        int count = epoll_wait (epoll, events, S_EVENTS, -1);
        for (int which = 0; which < count; which++) {
            int fd = events[which].data.fd;
            if (fd == listener) {
                struct epoll_event event = { .events = EPOLLIN, .data.fd = accept (listener, NULL, NULL) };
                setsockopt (event.data.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
                epoll_ctl (epoll, EPOLL_CTL_ADD, event.data.fd, &event);
                continue;
            }
            ssize_t size = recv (fd, s_bytes, sizeof s_bytes, 0);
            if (size <= 0 || send (fd, s_bytes, (size_t) size, MSG_NOSIGNAL) != size)
                close (fd);
        }
    }
}

static void
s_usage (void)
{
    fputs ("usage: bench-load [OPTION...] PROTOCOL PORT CONNECTIONS DEPTH get|put|fill|pair SECONDS [KEYS]\n"
           "       bench-load serve PORT     the peer of echo\n"
           "PROTOCOL: zgrid, batch, redis, memcached or echo\n"
           "  -k FILE    use only the keys whose numbers FILE lists\n"
           "  -c COMMAND redis: send this command instead; several take turns. These words are replaced:\n"
           "             %k a key, %v a value, %r a random number below KEYS, %t the time\n"
           "  -w         redis: send WAIT 1 0 with each DEPTH of SETs\n"
           "  -W 1|2     redis: send WAITAOF for this many replicas instead\n"
           "  -u USER    redis: the user for AUTH\n"
           "  -a SECRET  redis: the password; zgrid and batch: the user's secret key, in hex\n"
           "  -s KEY     zgrid and batch: use CURVE with this public key of the server, in hex\n",
           stderr);
    exit (2);
}

static void
s_read_numbers (s_load_t *self, const char *path)
{
    FILE *file = fopen (path, "r");
    if (!file)
        s_fail (path);
    buf_t numbers = BUF_INIT;
    for (uint32_t number; fscanf (file, "%" SCNu32, &number) == 1;)
        buf_add (&numbers, &number, sizeof number);
    fclose (file);
    if (numbers.failed)
        s_fail ("memory");
    self->numbers = (void *) numbers.data;
    self->keys = numbers.size / sizeof *self->numbers;
}

//  Encodes a command of -c. The placeholders that differ between requests stay as they are.
static void
s_parse_command (s_load_t *self, char *text)
{
    if (self->command_count == S_COMMANDS_MAX)
        s_usage ();
    buf_t words = BUF_INIT, *command = &self->commands[self->command_count++];
    size_t count = 0;
    for (char *word = strtok (text, " "); word; word = strtok (NULL, " "), count++) {
        if (!strchr (word, '%'))
            s_add_bulk (&words, word, strlen (word));
        else if (word[0] != '%' || strlen (word) != 2 || !strchr ("kvrt", word[1]))
            s_usage ();
        else if (word[1] == 'v')
            s_add_bulk (&words, self->value, S_VALUE);
        else
            buf_add_text (&words, word);
    }
    if (count == 0)
        s_usage ();
    char header[32];
    buf_add (command, header, (size_t) snprintf (header, sizeof header, "*%zu\r\n", count));
    buf_add (command, words.data, words.size);
    buf_clear (&words);
}

static bool
s_parse_key (const char *hex, uint8_t key[CURVE_KEY])
{
    size_t size;
    return hex && sodium_hex2bin (key, CURVE_KEY, hex, strlen (hex), NULL, &size, NULL) == 0
           && size == CURVE_KEY;
}

static const curve_config_t *
s_curve_config (const char *secret, const char *server)
{
    static curve_config_t s_config = { .random = randombytes_buf };
    if (sodium_init () < 0)
        s_fail ("libsodium");
    if (!s_parse_key (secret, s_config.secret_key) || !s_parse_key (server, s_config.server_key))
        s_usage ();
    crypto_scalarmult_base (s_config.public_key, s_config.secret_key);
    return &s_config;
}

static void
s_parse_options (s_load_t *self, int argc, char **argv)
{
    const char *server = NULL;
    for (int option; (option = getopt (argc, argv, "k:c:wW:u:a:s:")) != -1;) {
        if (option == 'k')
            s_read_numbers (self, optarg);
        else if (option == 'c')
            s_parse_command (self, optarg);
        else if (option == 'w') {
            self->wait = S_WAIT;
            self->wait_replies = 1;
        } else if (option == 'W' && (atoi (optarg) == 1 || atoi (optarg) == 2)) {
            self->wait = atoi (optarg) == 1 ? S_WAITAOF ("1") : S_WAITAOF ("2");
            self->wait_replies = 3; // The lines of an array of two integers
        } else if (option == 'u')
            self->user = optarg;
        else if (option == 'a')
            self->secret = optarg;
        else if (option == 's')
            server = optarg;
        else
            s_usage ();
    }
    //  With the same numbers in every run, ZADD would find most of its scores unchanged
    if (self->command_count)
        self->random += s_now ();
    if (server)
        self->curve = s_curve_config (self->secret, server);
}

int
main (int argc, char **argv)
{
    static const char *const s_names[] = { "zgrid", "batch", "redis", "memcached", "echo" };
    if (argc == 3 && strcmp (argv[1], "serve") == 0)
        s_serve_echo ((uint16_t) atoi (argv[2]));
    s_load_t load = { .protocol = S_ZGRID, .random = 88172645463325252, .keys = 100000, .user = "default" };
    memset (load.value, 'v', S_VALUE);
    s_parse_options (&load, argc, argv);
    argc -= optind;
    argv += optind;
    if (argc < 6)
        s_usage ();
    while (load.protocol < S_PROTOCOLS && strcmp (s_names[load.protocol], argv[0]) != 0)
        load.protocol++;
    load.port = (uint16_t) atoi (argv[1]);
    load.depth = strtoul (argv[3], NULL, 10);
    load.fill = strcmp (argv[4], "fill") == 0;
    load.pair = strcmp (argv[4], "pair") == 0;
    load.put = load.fill || load.pair || strcmp (argv[4], "put") == 0;
    if (argc > 6 && !load.numbers)
        load.keys = strtoul (argv[6], NULL, 10);
    if (load.protocol == S_PROTOCOLS || !load.depth || !load.keys
        || ((load.wait || load.command_count) && load.protocol != S_REDIS)
        || (load.pair && load.protocol != S_ZGRID && load.protocol != S_REDIS))
        s_usage ();
    signal (SIGTERM, s_stop);
    s_run (&load, strtoul (argv[2], NULL, 10), atof (argv[5]));
    return 0;
}
