//  keep: keeps an entry for as long as a program runs and is ready.
//  SPDX-License-Identifier: MPL-2.0
#include <poll.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include "host/clocks.h"
#include "cmd/zgrid/command_line/commands.h"
#include "ready_check.h"
#include "registration.h"
#include "stop_signals.h"
#include "supervisor.h"

#define S_TTL_MIN_MS 100
#define S_FIRST_WAIT_MS 2000 // A rejection that arrives within this time prevents the program's start
#define S_TRIAL_MS 2000      // The program must run this long before it displaces another owner
#define S_GRACE_MS 10000     // From SIGTERM to SIGKILL, once the entry is lost

static struct {
    uint64_t ttl_ms;
    const char *ready;
} s_options;

typedef struct {
    const tool_t *tool;
    registration_t entry;
    ready_check_t check;
    bool is_stopping;
    uint64_t quiet_until; // An entry that is being stored is not reported as down before this time
    uint64_t reported;    // A bit for each status that was reported since the entry was last up
    uint64_t kill_at;     // 0 until the entry is lost
} s_keeper_t;

static bool
s_is_new_reason (s_keeper_t *self, int status)
{
    uint64_t before = self->reported;
    self->reported |= UINT64_C (1) << ((unsigned) status % 64);
    return self->reported != before;
}

static void
s_report (s_keeper_t *self, uint64_t now)
{
    const registration_t *entry = &self->entry;
    char text[sizeof entry->why + 64];
    bool is_down = entry->state == REGISTRATION_DOWN && now >= self->quiet_until;
    if (entry->state != REGISTRATION_DOWN)
        self->quiet_until = entry->state == REGISTRATION_UP ? 0 : now + S_FIRST_WAIT_MS;
    bool is_outage = tool_exit_code (entry->error) == EXIT_UNREACHABLE;
    if (entry->error && (is_down || !is_outage)
        && s_is_new_reason (self, is_outage ? ZGRID_TIMEOUT : entry->error)) {
        snprintf (text, sizeof text, "cannot keep the entry: %s; retrying", entry->why);
        tool_report (self->tool, entry->error, text);
    }
    if (is_down && s_is_new_reason (self, ZGRID_OK))
        tool_complain (self->tool, "the entry is down; retrying in the background");
    if (entry->state == REGISTRATION_TAKEN && s_is_new_reason (self, ZGRID_EXISTS))
        tool_warn (self->tool, "the key has another owner; %s",
                   entry->was_up ? "waiting until it is free"
                                 : "taking it over once the command has run for 2 s");
    if (entry->state == REGISTRATION_UP && !entry->error && self->reported) {
        tool_complain (self->tool, "the entry is up");
        self->reported = 0;
    }
}

//  Neither an outage nor a denial ends the program, because the entry is restored afterward.
static void
s_check_entry (void *arg, supervisor_lease_t *lease)
{
    s_keeper_t *self = arg;
    registration_t *entry = &self->entry;
    uint64_t now = clocks_ms (CLOCK_MONOTONIC);
    entry->is_wanted = !self->is_stopping && (!s_options.ready || ready_check_update (&self->check));
    entry->may_displace |= lease->running_ms >= S_TRIAL_MS;
    registration_update (entry);
    lease->is_lost = entry->state == REGISTRATION_LOST;
    if (!lease->is_lost)
        s_report (self, now);
    else if (!self->kill_at) {
        char text[sizeof entry->why + 64];
        snprintf (text, sizeof text, "%s; terminating the command", entry->why);
        tool_report (self->tool, entry->error, text);
        self->kill_at = now + S_GRACE_MS;
    }
    lease->left_ms = lease->is_lost ? (uint32_t) (self->kill_at - MIN (now, self->kill_at)) : UINT32_MAX;
    lease->fds[0] = entry->fd;
    lease->fds[1] = self->check.runner.id && !self->is_stopping ? self->check.runner.channel : -1;
    lease->check_ms = MIN (lease->check_ms, entry->wait_ms);
    if (!entry->may_displace)
        lease->check_ms = MIN (lease->check_ms, (int) (S_TRIAL_MS - lease->running_ms));
}

static bool
s_withdraw (void *arg)
{
    s_keeper_t *self = arg;
    self->is_stopping = true;
    self->entry.is_wanted = false;
    registration_update (&self->entry);
    ready_check_cancel (&self->check);
    return self->entry.state != REGISTRATION_REMOVING;
}

static void
s_await_answer (registration_t *entry, uint64_t until)
{
    while (!stop_signals_deferred ()) {
        registration_update (entry);
        uint64_t now = clocks_ms (CLOCK_MONOTONIC);
        if (entry->state != REGISTRATION_DOWN || entry->is_rejected || now >= until)
            return;
        poll (&(struct pollfd) { entry->fd, POLLIN, 0 }, 1,
              (int) MIN (until - now, (uint64_t) entry->wait_ms));
    }
}

//  Takes a key that has no owner. With --ready, it only finds out whether the servers would allow that.
static void
s_prepare_entry (registration_t *entry, uint32_t timeout_ms)
{
    if (s_options.ready) {
        (void) registration_probe (entry, timeout_ms);
        return;
    }
    uint64_t until = clocks_ms (CLOCK_MONOTONIC) + timeout_ms;
    entry->is_wanted = true;
    s_await_answer (entry, until);
    if (entry->state == REGISTRATION_TAKEN && registration_probe (entry, timeout_ms)) {
        entry->may_displace = true;
        s_await_answer (entry, until);
    }
}

static int
s_run (s_keeper_t *self)
{
    const tool_t *tool = self->tool;
    s_prepare_entry (&self->entry, tool->timeout_ms ? tool->timeout_ms : S_FIRST_WAIT_MS);
    if (stop_signals_deferred ())
        return EXIT_NO;
    if (self->entry.is_rejected)
        return tool_report (tool, self->entry.error, self->entry.why);
    //  The arguments belong to this process, and are not modified.
    const supervisor_job_t job = { .words = (char **) (uintptr_t) (tool->operands + 2),
                                   .environment = environ,
                                   .check_lease = s_check_entry,
                                   .withdraw = s_withdraw,
                                   .arg = self };
    int code = supervisor_run (tool, &job);
    return code || !self->kill_at ? code : EXIT_NO;
}

COMMAND (keep, HELP_LOCKS + 5, 3, -1, "KEY VALUE [--ttl TIME] [--ready COMMAND] -- PROGRAM...",
         "Keep an entry for as long as a program runs", .uses_map = true, .is_lazy = true,
         .examples = "keep worker/7 tcp://10.0.0.7:5555 --ttl 3s -- ./worker",
         OPTIONS (LIFETIME ("ttl", s_options.ttl_ms, 3600000, "How long the entry outlives a crash",
                            .default_text = "10s"),
                  STRING ("ready", "COMMAND", s_options.ready,
                          "Keep the entry only while this shell command succeeds")))
{
    //  With --ready, the library would see the TTL only after the program has started.
    if (s_options.ttl_ms && s_options.ttl_ms < S_TTL_MIN_MS)
        return tool_report (tool, ZGRID_MALFORMED, "the TTL must be between 100 ms and one hour");
    if (s_options.ready && !*s_options.ready)
        return tool_complain (tool, "--ready must be a shell command, not an empty string");
    s_keeper_t keeper = { .tool = tool,
                          .entry = { .tool = tool,
                                     .key = zgrid_str (tool->operands[0]),
                                     .value = zgrid_str (tool->operands[1]),
                                     .ttl_ms = (uint32_t) s_options.ttl_ms },
                          .check = { .tool = tool, .command = s_options.ready } };
    zgrid_client_set_quiet (tool->client, true);
    stop_signals_defer ();
    int code = s_run (&keeper);
    ready_check_stop (&keeper.check);
    registration_close (&keeper.entry);
    return code;
}
