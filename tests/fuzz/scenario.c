//  scenario: see scenario.h.
//  SPDX-License-Identifier: MPL-2.0
#include "scenario.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "tamper.h"
#include "workload.h"

#define LINES_MAX 80
#define WORDS_MAX 6
#define ALTERATIONS_MAX 4 // For one message
#define FLOOD_MAX 100
#define FINAL_MS 300 // A corrupt message may do its harm only at a later timeout

//  A single message, with what is needed to deliver it again.
typedef struct {
    peer_head_t head;
    unsigned to;
    buf_t encoded;
} message_t;

typedef struct {
    plane_t plane;
    members_t members;
    bool is_traced, has_tampered;
    struct {
        message_t last;
        uint64_t seen;
        edit_t alterations[ALTERATIONS_MAX];
        unsigned alteration_count;
    } types[PEER_LIMIT];
    uint64_t noise_state, noise_percent;
} scenario_t;

//  ------------------------------------------------------------------------------------------------
//  Messages

static void
s_trace_bytes (const char *label, bytes_t bytes)
{
    fprintf (stderr, "    %s ", label);
    for (size_t at = 0; at < bytes.size && at < 400; at++)
        fprintf (stderr, "%02x", bytes.data[at]);
    fprintf (stderr, "\n");
}

static void
s_change (scenario_t *self, peer_type_t type, buf_t *encoded, const edit_t *edit)
{
    buf_t changed = BUF_INIT;
    tamper (buf_bytes (encoded), edit, &changed);
    if (self->is_traced) {
        fprintf (stderr, "  at %" PRIu64 ": %s %s %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", self->members.now,
                 peer_name (type), edit_names[edit->kind], edit->item, edit->value, edit->offset);
        s_trace_bytes ("from", buf_bytes (encoded));
        s_trace_bytes ("to  ", buf_bytes (&changed));
    }
    buf_clear (encoded);
    *encoded = changed;
    self->has_tampered = true;
}

//  Noise spares most messages of a frequent type, because a cluster without heartbeats does little else.
static bool
s_is_noisy (scenario_t *self, peer_type_t type)
{
    return self->noise_percent
           && tamper_random (&self->noise_state, 100 + 10 * self->types[type].seen) < self->noise_percent;
}

static void
s_intercept (void *arg, packet_t *packet)
{
    scenario_t *self = arg;
    peer_head_t head;
    mp_reader_t reader;
    if (packet->plane != self->plane || !peer_open (buf_bytes (&packet->body), &head, &reader))
        return;
    buf_t body = BUF_INIT;
    peer_begin (&body, &head);
    for (bytes_t encoded; !mp_at_end (&reader) && mp_raw (&reader, &encoded);) {
        mp_reader_t fields = mp_of (encoded);
        uint32_t count;
        peer_type_t type = peer_next (&fields, &count);
        message_t *last = &self->types[type].last;
        last->head = head;
        last->to = packet->to;
        buf_reset (&last->encoded);
        buf_add (&last->encoded, encoded.data, encoded.size);
        if (self->types[type].seen++ == 0 && self->is_traced)
            fprintf (stderr, "  at %" PRIu64 ": the first %s\n", self->members.now, peer_name (type));
        for (unsigned at = 0; at < self->types[type].alteration_count; at++)
            s_change (self, type, &last->encoded, &self->types[type].alterations[at]);
        self->types[type].alteration_count = 0;
        if (s_is_noisy (self, type)) {
            edit_t edit = tamper_random_edit (&self->noise_state);
            s_change (self, type, &last->encoded, &edit);
        }
        buf_add (&body, last->encoded.data, last->encoded.size);
    }
    buf_clear (&packet->body);
    packet->body = body;
}

//  Delivers the last message of a type again, after `count` edits.
static void
s_repeat (scenario_t *self, peer_type_t type, const edit_t *edits, unsigned count)
{
    const message_t *last = &self->types[type].last;
    if (last->encoded.size == 0)
        return;
    packet_t packet = { self->plane, last->to, BUF_INIT };
    buf_t encoded = BUF_INIT;
    buf_add (&encoded, last->encoded.data, last->encoded.size);
    for (unsigned at = 0; at < count; at++)
        s_change (self, type, &encoded, &edits[at]);
    peer_begin (&packet.body, &last->head);
    buf_add (&packet.body, encoded.data, encoded.size);
    members_deliver (&self->members, &packet);
    buf_clear (&packet.body);
    buf_clear (&encoded);
}

static void
s_flood (scenario_t *self, peer_type_t type, uint64_t state, uint64_t count)
{
    for (count = MIN (count, FLOOD_MAX); count; count--) {
        edit_t edits[2];
        edits[0] = tamper_random_edit (&state);
        edits[1] = tamper_random_edit (&state);
        s_repeat (self, type, edits, 1 + (unsigned) tamper_random (&state, 2));
    }
}

static void
s_redirect (scenario_t *self, peer_type_t type, unsigned from, unsigned to)
{
    message_t *last = &self->types[type].last;
    last->head.from = self->members.at[from].id ? self->members.at[from].id : UINT64_MAX;
    last->head.to = self->members.at[to].id;
    last->to = to;
    s_repeat (self, type, NULL, 0);
}

//  The forged message counts as the last one of its type, so later commands can change it.
static void
s_forge (scenario_t *self, peer_type_t type, peer_type_t model)
{
    if (!scenario_has_type (self->plane, model) || model == type || self->types[model].last.encoded.size == 0)
        return;
    const message_t *original = &self->types[model].last;
    message_t *forged = &self->types[type].last;
    forged->head = original->head;
    forged->to = original->to;
    buf_reset (&forged->encoded);
    buf_add (&forged->encoded, original->encoded.data, original->encoded.size);
    s_change (self, type, &forged->encoded, &(edit_t) { .kind = EDIT_SET, .item = 0, .value = type });
    s_repeat (self, type, NULL, 0);
}

//  ------------------------------------------------------------------------------------------------
//  Commands

typedef struct {
    const char *words[WORDS_MAX];
    uint64_t numbers[WORDS_MAX];
} command_t;

static bool
s_is (const command_t *command, const char *verb)
{
    return strcmp (command->words[0], verb) == 0;
}

//  Returns PEER_LIMIT if no message has this name.
static peer_type_t
s_find_type (const char *name)
{
    peer_type_t type = PEER_NONE;
    while (type < PEER_LIMIT && strcmp (peer_name (type), name) != 0)
        type++;
    return type;
}

static void
s_execute_on_messages (scenario_t *self, const command_t *command)
{
    const uint64_t *numbers = command->numbers;
    peer_type_t type = s_find_type (command->words[1]);
    edit_t edit = { EDIT_SET, numbers[3], numbers[4], numbers[5] };
    while (edit.kind < EDIT_KINDS && strcmp (edit_names[edit.kind], command->words[2]) != 0)
        edit.kind++;
    if (!scenario_has_type (self->plane, type))
        return;
    unsigned *count = &self->types[type].alteration_count;
    if (s_is (command, "alter") && edit.kind < EDIT_KINDS && *count < ALTERATIONS_MAX)
        self->types[type].alterations[(*count)++] = edit;
    else if (s_is (command, "repeat") && edit.kind < EDIT_KINDS)
        s_repeat (self, type, &edit, 1);
    else if (s_is (command, "flood"))
        s_flood (self, type, numbers[2], numbers[3]);
    else if (s_is (command, "forge"))
        s_forge (self, type, s_find_type (command->words[2]));
    else if (s_is (command, "redirect"))
        s_redirect (self, type, numbers[2] % MEMBERS_MAX, numbers[3] % MEMBERS_MAX);
}

static void
s_execute_on_members (members_t *members, const command_t *command)
{
    const uint64_t *numbers = command->numbers;
    unsigned index = numbers[1] % MEMBERS_MAX, other = numbers[2] % MEMBERS_MAX;
    fuzz_member_t *member = &members->at[index];
    member->cluster_due = 0;
    if (s_is (command, "run"))
        members_run (members, numbers[1]);
    else if (s_is (command, "do"))
        workload_start (members, command->words[1], other);
    else if (s_is (command, "start"))
        members_start (members, index);
    else if (s_is (command, "kill"))
        members_kill (members, index);
    else if (s_is (command, "check"))
        members_check_health (members, index);
    else if (s_is (command, "leave") && member->cluster)
        cluster_leave (member->cluster, members->now);
    else if (s_is (command, "stop") && member->cluster) {
        cluster_stop (member->cluster, members->now);
        member->is_stopping = true;
    } else if (s_is (command, "cut")) {
        members->is_cut[PLANE_CONTROL][index][other] = numbers[3] & 1;
        members->is_cut[PLANE_DATA][index][other] = numbers[3] & 2;
    } else if (s_is (command, "heal"))
        memset (members->is_cut, 0, sizeof members->is_cut);
}

static void
s_bootstrap (scenario_t *self, const uint64_t *numbers)
{
    self->members.replicas = numbers[1] >= 1 && numbers[1] <= MEMBERS_FOUNDERS ? (uint8_t) numbers[1] : 2;
    self->members.has_disks = numbers[2] != 0;
    bool serves = members_bootstrap (&self->members, numbers[3] ? VIEW_LEVEL_OLDEST : VIEW_LEVEL);
    assert (serves || self->has_tampered);
}

static void
s_execute (scenario_t *self, bytes_t line)
{
    char text[160], *rest = text;
    command_t command;
    snprintf (text, sizeof text, "%.*s", (int) MIN (line.size, sizeof text), (const char *) line.data);
    if (self->is_traced)
        fprintf (stderr, "%s\n", text);
    for (unsigned at = 0; at < WORDS_MAX; at++) {
        command.words[at] = rest ? strsep (&rest, " ") : "";
        command.numbers[at] = strtoull (command.words[at], NULL, 10);
    }
    if (s_is (&command, "noise")) {
        self->noise_state = command.numbers[1];
        self->noise_percent = command.numbers[2];
    } else if (self->members.now)
        s_execute_on_members (&self->members, &command);
    else if (s_is (&command, "bootstrap"))
        s_bootstrap (self, command.numbers);
    s_execute_on_messages (self, &command);
}

void
scenario_run (plane_t plane, bytes_t script)
{
    scenario_t *self = calloc (1, sizeof *self);
    assert (self);
    self->plane = plane;
    self->is_traced = getenv ("FUZZ_TRACE") != NULL;
    self->members.intercept = s_intercept;
    self->members.arg = self;
    for (unsigned lines = 0; script.size && lines < LINES_MAX; lines++)
        s_execute (self, bytes_cut (&script, '\n'));
    if (self->members.now)
        members_run (&self->members, FINAL_MS);
    members_clear (&self->members);
    for (unsigned type = 0; type < PEER_LIMIT; type++)
        buf_clear (&self->types[type].last.encoded);
    free (self);
}
