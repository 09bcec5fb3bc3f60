//  process_info: see process_info.h.
//  SPDX-License-Identifier: MPL-2.0
#include "process_info.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "cmd/zgrid/command_line/commands.h"

#define S_SHELLS "sh|ash|bash|rbash|dash|ksh|ksh93|mksh|yash|zsh|csh|tcsh|fish"
#define S_KCMP_FILE 0 // From linux/kcmp.h

//  The fields of /proc/PID/stat, numbered as in proc(5)
enum { STAT_PARENT = 4, STAT_GROUP = 5, STAT_START_TIME = 22, STAT_IGNORED = 33, STAT_CAUGHT = 34 };

//  Like s_read_link, this returns `text`, which is empty after a failure.
static char *
s_read_file (pid_t id, const char *name, char *text, size_t room)
{
    char path[64];
    snprintf (path, sizeof path, "/proc/%d/%s", (int) id, name);
    int file = open (path, O_RDONLY | O_CLOEXEC);
    ssize_t size = file < 0 ? 0 : read (file, text, room - 1);
    if (file >= 0)
        close (file);
    text[size > 0 ? size : 0] = 0;
    return text;
}

static char *
s_read_link (pid_t id, const char *name, char *text, size_t room)
{
    char path[64];
    snprintf (path, sizeof path, "/proc/%d/%s", (int) id, name);
    ssize_t size = readlink (path, text, room - 1);
    text[size > 0 ? size : 0] = 0;
    return text;
}

bool
process_info_is_available (void)
{
    char text[16] = "";
    return readlink ("/proc/self", text, sizeof text - 1) > 0 && strtol (text, NULL, 10) == getpid ();
}

bool
process_info_read (process_info_t *self, pid_t id)
{
    char text[1024];
    uint64_t fields[STAT_CAUGHT + 1];
    //  The line starts with "ID (NAME) STATE PARENT", and the name may contain any character.
    char *next = strrchr (s_read_file (id, "stat", text, sizeof text), ')');
    if (!next || strlen (next) <= 4)
        return false;
    bool is_suspended = next[2] == 'T';
    next += 4;
    for (int field = STAT_PARENT; field <= STAT_CAUGHT; field++)
        fields[field] = strtoull (next, &next, 10);
    *self = (process_info_t) { .id = id,
                               .parent = (pid_t) fields[STAT_PARENT],
                               .group = (pid_t) fields[STAT_GROUP],
                               .started_at = fields[STAT_START_TIME] * 1000
                                             / (uint64_t) sysconf (_SC_CLK_TCK),
                               .ignored = fields[STAT_IGNORED],
                               .caught = fields[STAT_CAUGHT],
                               .is_suspended = is_suspended };
    return true;
}

static uint64_t
s_read_signals (pid_t id, const char *label)
{
    char text[16384]; // The user's groups come first, and there can be many
    const char *line = strstr (s_read_file (id, "status", text, sizeof text), label);
    return line ? strtoull (line + strlen (label), NULL, 16) : 0;
}

uint64_t
process_info_pending_signals (pid_t id)
{
    return s_read_signals (id, "\nShdPnd:");
}

bool
process_info_is_in_own_unit (pid_t id)
{
    char own[4096], other[4096], *rest;
    s_read_file (getpid (), "cgroup", own, sizeof own);
    s_read_file (id, "cgroup", other, sizeof other);
    for (const char *line = strtok_r (own, "\n", &rest); line; line = strtok_r (NULL, "\n", &rest))
        if (!strstr (other, line))
            return false;
    return true;
}

//  ----------------------------------------------------------------------------------------------
//  Shells

static bool
s_has_name (const char *path, const char *names)
{
    const char *slash = strrchr (path, '/'), *name = slash ? slash + 1 : path;
    return options_index (names, name + (*name == '-')) >= 0; // A login shell's name starts with a hyphen
}

//  A script's process is named after the script, but its first argument names the interpreter.
static bool
s_is_shell (pid_t id)
{
    char words[512] = "";
    const char *name = s_read_file (id, "cmdline", words, sizeof words - 1);
    if (s_has_name (name, "busybox"))
        name += strlen (name) + 1;
    return s_has_name (name, S_SHELLS);
}

//  Tells a reopened /dev/null from an inherited one. Returns 0 if both processes share their input, a
//  positive number if they do not, and -1 if the call is forbidden, as it often is in containers.
static long
s_compare_inputs (pid_t child, pid_t shell)
{
    return syscall (SYS_kcmp, child, shell, S_KCMP_FILE, 0L, 0L);
}

//  Dash and BusyBox sleep in sigsuspend only during `wait`. Zsh also does so for a foreground command, but
//  then blocks SIGINT unless the script traps it. Other shells look the same whatever they wait for.
static bool
s_is_in_wait_builtin (const process_info_t *shell)
{
    char program[512], text[64];
    s_read_link (shell->id, "exe", program, sizeof program);
    bool is_zsh = s_has_name (program, "zsh");
    if ((!is_zsh && !s_has_name (program, "dash|busybox"))
        || !strstr (s_read_file (shell->id, "wchan", text, sizeof text), "sigsuspend"))
        return false;
    return !is_zsh || !((shell->caught | s_read_signals (shell->id, "\nSigBlk:")) & SIGNAL_BIT (SIGINT));
}

//  Recognizes `exec > >(tee log)`, which has to stay for the output of the cleanup.
static bool
s_is_output_pipe (pid_t shell, const char *file)
{
    char text[64];
    return strncmp (file, "pipe:", 5) == 0
           && (strcmp (file, s_read_link (shell, "fd/1", text, sizeof text)) == 0
               || strcmp (file, s_read_link (shell, "fd/2", text, sizeof text)) == 0);
}

//  POSIX has a script start its background commands with SIGINT and SIGQUIT ignored, and with /dev/null as
//  their input. A command can change both. In doubt it counts as a foreground command, because a repeated
//  stop request does less harm than one that never arrives.
static bool
s_is_background (const process_info_t *child, const process_info_t *shell, const char *input, bool is_newest)
{
    const uint64_t both = SIGNAL_BIT (SIGINT) | SIGNAL_BIT (SIGQUIT);
    uint64_t ignored = child->ignored & both;
    //  Bash, zsh and BusyBox always ignore SIGQUIT.
    if (!ignored || (ignored == SIGNAL_BIT (SIGQUIT) && s_is_shell (child->id)))
        return false;
    long difference = s_compare_inputs (child->id, shell->id);
    //  If the whole script runs in the background, `command < /dev/null` looks like `command &`. But the
    //  shell starts nothing else while a foreground command runs.
    bool is_inherited = shell->ignored & SIGNAL_BIT (SIGINT);
    if (strcmp (input, "/dev/null") == 0)
        return is_inherited ? difference > 0 && !is_newest : difference != 0;
    return difference > 0 && ignored == both && !is_inherited; // A later command of a pipeline
}

bool
process_info_is_foreground_command (const process_info_t *child, const process_info_t *parent, bool is_newest)
{
    char input[64];
    if (!s_is_shell (parent->id))
        return false;
    s_read_link (child->id, "fd/0", input, sizeof input);
    return !s_is_in_wait_builtin (parent) && !s_is_output_pipe (parent->id, input)
           && !s_is_background (child, parent, input, is_newest);
}

bool
process_info_may_get_trap_signal (const process_info_t *child, const process_info_t *parent)
{
    char text[512];
    //  Zsh notices a suspension, and so does bash with job control, where each command has its own group.
    return parent->caught & SIGNAL_BIT (SIGTERM) && child->group == parent->group
           && s_has_name (s_read_link (parent->id, "exe", text, sizeof text), "bash")
           && strcmp (s_read_link (child->id, "fd/0", text, sizeof text), "/dev/null") == 0
           && s_compare_inputs (child->id, parent->id) != 0;
}
