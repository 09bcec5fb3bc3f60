//  source_rdb: see source_rdb.h.
//  SPDX-License-Identifier: MPL-2.0
#include "source_rdb.h"

#include <errno.h>
#include <fcntl.h>
#include <hiredis/hiredis.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "host/clocks.h"
#include "base/text/text.h"
#include "cmd/transfer/copy/source_format.h"
#include "source_aof.h"

#define DIRECTORY_MAX 96 // The path of a Unix socket is limited to 108 bytes
#define PATH_BYTES (DIRECTORY_MAX + 16)
#define START_MS 60000
#define LOADED_BYTES_PER_MS 200 // Far below any real rate
#define POLL_MS 20
#define LOG_BYTES 4096
#define LOG_LINES 3
#define EXIT_NOT_INSTALLED 127

struct source_rdb {
    copy_error_t *error;
    char directory[DIRECTORY_MAX], copy[PATH_BYTES], socket[PATH_BYTES], log[PATH_BYTES];
    pid_t server, cleaner; // 0 if they are not running
    int lifeline;          // The cleaner removes the directory when every copy of this descriptor is closed
    int descriptor;        // Of the directory
    bool is_aof;
    uint64_t size;  // Of the file
    buf_t failures; // Why the installed servers could not load it
};

bool
source_rdb_is_file (const char *operand)
{
    return !strstr (operand, "://") && (access (operand, F_OK) == 0 || errno == EACCES);
}

static bool
s_fail_system (source_rdb_t *self, const char *action)
{
    return copy_fail (self->error, ZGRID_UNAVAILABLE,
                      "cannot %s (%s); set TMPDIR to a writable directory with room for a copy of the file",
                      action, strerror (errno));
}

static bool
s_check_file (source_rdb_t *self, const char *path, int file)
{
    uint8_t head[SOURCE_RDB_MARK_BYTES], tail[SOURCE_RDB_MARK_BYTES];
    struct stat status;
    if (file < 0 || fstat (file, &status) != 0)
        return copy_fail (self->error, ZGRID_MALFORMED, "cannot read %.1000s: %s", path, strerror (errno));
    self->size = (uint64_t) status.st_size;
    bool has_marks = S_ISREG (status.st_mode) && pread (file, head, sizeof head, 0) == sizeof head
                     && pread (file, tail, sizeof tail, status.st_size - (off_t) sizeof tail) == sizeof tail;
    source_rdb_kind_t kind = has_marks ? source_rdb_kind (bytes_of (head, sizeof head),
                                                          bytes_of (tail, sizeof tail))
                                       : SOURCE_RDB_OTHER_FORMAT;
    return kind == SOURCE_RDB_COMPLETE
           || copy_fail (
               self->error, ZGRID_MALFORMED, "%.1000s %s. The name of an append-only file must end with .aof",
               path,
               kind == SOURCE_RDB_BAD_END
                   ? "does not end like an RDB file; if it was cut off, copy it again"
                   : "is not an RDB file; decompress it if necessary, or use `zgrid load` if it is CSV or "
                     "JSON Lines");
}

static void
s_remove_directory (const source_rdb_t *self)
{
    //  A server turns a single append-only file into a directory of parts.
    static const char *const parts[] = { "appendonlydir/appendonly.aof",
                                         "appendonlydir/appendonly.aof.1.incr.aof",
                                         "appendonlydir/appendonly.aof.manifest",
                                         "appendonlydir/temp-appendonly.aof.manifest" };
    for (size_t at = 0; at < sizeof parts / sizeof *parts; at++)
        unlinkat (self->descriptor, parts[at], 0);
    unlinkat (self->descriptor, "appendonlydir", AT_REMOVEDIR);
    unlink (self->copy);
    unlink (self->socket);
    unlink (self->log);
    rmdir (self->directory);
}

//  A separate process cleans up, because this one may be killed. After fork, it may call only
//  async-signal-safe functions.
static bool
s_start_cleaner (source_rdb_t *self)
{
    int ends[2];
    sigset_t all, before;
    if (pipe (ends) != 0)
        return false;
    sigfillset (&all);
    pthread_sigmask (SIG_SETMASK, &all, &before);
    pid_t child = fork ();
    if (child == 0) {
        char byte;
        setsid ();
        close (ends[1]);
        while (read (ends[0], &byte, 1) > 0)
            continue;
        s_remove_directory (self);
        _exit (0);
    }
    pthread_sigmask (SIG_SETMASK, &before, NULL);
    close (ends[0]);
    self->lifeline = ends[1];
    self->cleaner = child > 0 ? child : 0;
    return child > 0;
}

static bool
s_make_directory (source_rdb_t *self)
{
    const char *parent = getenv ("TMPDIR");
    char *absolute = realpath (parent && *parent ? parent : "/tmp", NULL); // The server changes its directory
    if (!absolute)
        return s_fail_system (self, "find the temporary directory");
    int size = snprintf (self->directory, sizeof self->directory, "%s/zgrid-import-XXXXXX", absolute);
    free (absolute);
    if (size >= DIRECTORY_MAX)
        return copy_fail (self->error, ZGRID_MALFORMED,
                          "TMPDIR is too long for a Unix socket; choose a shorter path");
    if (!mkdtemp (self->directory))
        return s_fail_system (self, "create a temporary directory");
    snprintf (self->copy, sizeof self->copy, "%s/%s", self->directory,
              self->is_aof ? "appendonly.aof" : "dump.rdb");
    self->descriptor = open (self->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    snprintf (self->socket, sizeof self->socket, "%s/socket", self->directory);
    snprintf (self->log, sizeof self->log, "%s/log", self->directory);
    return s_start_cleaner (self)
           || copy_fail (self->error, ZGRID_UNAVAILABLE, "cannot start a process: %s", strerror (errno));
}

//  Appends a file to the copy.
static bool
s_copy_file (source_rdb_t *self, int file)
{
    int copy = open (self->copy, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ssize_t sent = copy < 0 || lseek (copy, 0, SEEK_END) < 0 ? -1 : 1;
    while (sent > 0)
        sent = sendfile (copy, file, NULL, 1u << 26);
    bool good = sent == 0 || s_fail_system (self, "copy the file");
    if (copy >= 0)
        close (copy);
    return good;
}

//  The parts of an append-only file, joined in their order, are a valid append-only file themselves.
static bool
s_copy_parts (source_rdb_t *self, const buf_t *paths)
{
    bool good = true;
    for (size_t at = 0; good && at < paths->size; at += strlen ((const char *) paths->data + at) + 1) {
        const char *path = (const char *) paths->data + at;
        int file = open (path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        struct stat status = { 0 };
        good = file >= 0 && fstat (file, &status) == 0
                   ? s_copy_file (self, file)
                   : copy_fail (self->error, ZGRID_MALFORMED,
                                "cannot read %.1000s, which is a part of the append-only file: %s", path,
                                strerror (errno));
        self->size += (uint64_t) status.st_size;
        if (file >= 0)
            close (file);
    }
    return good;
}

//  The server inherits the lifeline, so the directory stays until the server has ended too.
static bool
s_spawn (source_rdb_t *self, const char *program)
{
    const char *const words[] = { program,
                                  "--port",
                                  "0",
                                  "--unixsocket",
                                  self->socket,
                                  "--unixsocketperm",
                                  "700",
                                  "--dir",
                                  self->directory,
                                  "--dbfilename",
                                  "dump.rdb",
                                  "--save",
                                  "",
                                  "--appendonly",
                                  self->is_aof ? "yes" : "no",
                                  "--aof-load-truncated",
                                  "no",
                                  "--auto-aof-rewrite-percentage",
                                  "0",
                                  "--databases",
                                  "1024",
                                  "--loglevel",
                                  "warning",
                                  NULL };
    int log = open (self->log, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (log < 0)
        return s_fail_system (self, "create a temporary file");
    pid_t parent = getpid (), child = fork ();
    if (child == 0) {
        setsid (); // Keeps Ctrl-C from it
        if (prctl (PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid () == parent && dup2 (log, STDOUT_FILENO) >= 0
            && dup2 (log, STDERR_FILENO) >= 0)
            execvp (program, (char *const *) (uintptr_t) words);
        _exit (EXIT_NOT_INSTALLED);
    }
    self->server = child > 0 ? child : 0;
    bool good = child > 0
                || copy_fail (self->error, ZGRID_UNAVAILABLE, "cannot start %s: %s", program,
                              strerror (errno));
    close (log);
    return good;
}

static bool
s_has_loaded (const source_rdb_t *self)
{
    const struct timeval limit = { 1, 0 };
    redisContext *context = redisConnectUnixWithTimeout (self->socket, limit);
    bool connected = context && !context->err && redisSetTimeout (context, limit) == REDIS_OK;
    redisReply *reply = connected ? redisCommand (context, "DBSIZE") : NULL;
    bool loaded = reply && reply->type == REDIS_REPLY_INTEGER;
    freeReplyObject (reply);
    redisFree (context);
    return loaded;
}

//  Keeps the server's first errors. Its other messages are about starting, and about the kernel's settings.
static void
s_note_failure (source_rdb_t *self, const char *program, int result)
{
    char text[LOG_BYTES + 1] = "";
    int file = open (self->log, O_RDONLY | O_CLOEXEC);
    ssize_t size = file < 0 ? 0 : read (file, text, LOG_BYTES);
    if (file >= 0)
        close (file);
    text_printf (&self->failures, "%s%s %s", self->failures.size ? "; " : "", program,
                 WIFSIGNALED (result) ? "was killed, perhaps for lack of memory" : "failed");
    const char *start = size > 0 ? strstr (text, "Server initialized") : NULL;
    bytes_t rest = bytes_str (start ? start : text);
    for (unsigned lines = 0; rest.size && lines < LOG_LINES;) {
        bytes_t line = bytes_cut (&rest, '\n');
        (void) bytes_cut (&line, '#');
        bytes_t message = line = text_trim (line);
        if (line.size && !bytes_strip_prefix (&line, "WARNING"))
            text_printf (&self->failures, "%s\"%.*s\"", lines++ ? " " : ": ",
                         message.size < 200 ? (int) message.size : 200, (const char *) message.data);
    }
}

//  Leaves `server` at 0 if the program is not installed or cannot load the file.
static bool
s_try_server (source_rdb_t *self, const char *program)
{
    uint64_t deadline = clocks_ms (CLOCK_MONOTONIC) + START_MS + self->size / LOADED_BYTES_PER_MS;
    if (!s_spawn (self, program))
        return false;
    while (!s_has_loaded (self)) {
        int result = 0;
        if (waitpid (self->server, &result, WNOHANG) != 0) {
            self->server = 0;
            if (!WIFEXITED (result) || WEXITSTATUS (result) != EXIT_NOT_INSTALLED)
                s_note_failure (self, program, result);
            break;
        }
        if (clocks_ms (CLOCK_MONOTONIC) > deadline)
            return copy_fail (self->error, ZGRID_TIMEOUT,
                              "%s did not load the file in time; start it yourself, and import from its URL",
                              program);
        poll (NULL, 0, POLL_MS);
    }
    return true;
}

//  Neither program reads the newest files of the other.
static bool
s_start_server (source_rdb_t *self)
{
    signal (SIGCHLD, SIG_DFL); // If it was inherited as ignored, waitpid would not report the exit status
    if (!s_try_server (self, "valkey-server") || (!self->server && !s_try_server (self, "redis-server")))
        return false;
    if (self->server)
        return true;
    if (self->failures.size == 0)
        return copy_fail (self->error, ZGRID_NOTFOUND,
                          "reading this file needs valkey-server or redis-server on the PATH; install the "
                          "server that wrote the file, in the same or a later version");
    return copy_fail (
        self->error, ZGRID_WRONGTYPE,
        "cannot load the file (%.*s); if it is intact, install the server version that wrote it, or "
        "start that server with its modules and import from its URL",
        (int) self->failures.size, (const char *) self->failures.data);
}

source_rdb_t *
source_rdb_new (const char *path, copy_error_t *error)
{
    source_rdb_t *self = calloc (1, sizeof *self);
    if (!self) {
        copy_out_of_memory (error);
        return NULL;
    }
    self->error = error;
    self->lifeline = self->descriptor = -1;
    buf_t parts = BUF_INIT;
    bool good = source_aof_find_parts (path, &parts, error);
    self->is_aof = parts.size > 0;
    int file = open (path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); // Opening a FIFO would wait for a writer
    good = good
           && (self->is_aof || (s_check_file (self, path, file) && source_aof_check_none_newer (path, error)))
           && s_make_directory (self)
           && (self->is_aof ? s_copy_parts (self, &parts) : s_copy_file (self, file))
           && s_start_server (self);
    buf_clear (&parts);
    if (file >= 0)
        close (file);
    if (!good)
        source_rdb_destroy (&self);
    return self;
}

void
source_rdb_destroy (source_rdb_t **self_p)
{
    source_rdb_t *self = *self_p;
    if (!self)
        return;
    if (self->server) {
        kill (-self->server, SIGKILL); // Its process group, in case the program is a wrapper script
        waitpid (self->server, NULL, 0);
    }
    if (*self->copy)
        s_remove_directory (self);
    if (self->cleaner) {
        kill (self->cleaner, SIGKILL);
        waitpid (self->cleaner, NULL, 0);
    }
    if (self->lifeline >= 0)
        close (self->lifeline);
    if (self->descriptor >= 0)
        close (self->descriptor);
    buf_clear (&self->failures);
    free (self);
    *self_p = NULL;
}

const char *
source_rdb_socket (const source_rdb_t *self)
{
    return self->socket;
}
