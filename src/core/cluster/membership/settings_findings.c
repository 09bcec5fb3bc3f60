//  settings_findings: compares the members' settings for a health check (replication 21). Each setting gives
//  at most one finding of a kind, so a rolling restart of a large cluster does not flood the result.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include "agreed_settings.h"
#include "base/text/utf8.h"
#include "cluster/view/map_settings_text.h"
#include "cluster/health/settings_report.h"
#include "protocol/feature.h"

#define S_NAMED_MAX 8 // Limits the findings that concern a single member
#define S_WORD_MAX MAP_WORD_MAX
#define S_BYTES(bytes) (int) (bytes).size, (const char *) (bytes).data // The arguments for "%.*s"

typedef struct {
    const cluster_t *cluster;
    const view_t *view;
    health_fn *report;
    void *arg;
} s_check_t;

typedef struct {
    const char *name;
    size_t offset;
} s_agreed_t;

static const s_agreed_t s_agreed[] = {
    { "cluster.lease (see cluster.profile)", offsetof (agreed_settings_t, lease) },
    { "cluster.detection (see cluster.profile)", offsetof (agreed_settings_t, detection) },
    { "cluster.return_wait", offsetof (agreed_settings_t, return_wait) },
    { "cluster.slow_wait", offsetof (agreed_settings_t, slow_wait) },
    { "storage.ap_grace", offsetof (agreed_settings_t, ap_grace) },
    { "memory.policy", offsetof (agreed_settings_t, policy) },
};

__attribute__ ((format (printf, 4, 5))) static void
s_report (const s_check_t *check, finding_kind_t kind, const member_t *member, const char *format, ...)
{
    char text[VIEW_MAP_MAX + 1];
    va_list args;
    va_start (args, format);
    vsnprintf (text, sizeof text, format, args);
    va_end (args);
    for (size_t size = strlen (text); size && !utf8_is_text (bytes_of (text, size));)
        text[--size] = 0; // The text was cut off inside a character
    check->report (check->arg, &(finding_t) { .kind = kind, .node = member->id, .map = text });
}

static const member_settings_t *
s_settings (const s_check_t *check, const member_t *member)
{
    return member->status != MEMBER_SUSPECT ? agreed_settings_of (check->cluster, member) : NULL;
}

//  ------------------------------------------------------------------------------------------------
//  Agreed settings

static bool
s_is_policy (const s_agreed_t *setting)
{
    return setting->offset == offsetof (agreed_settings_t, policy);
}

static const char *
s_format (const s_agreed_t *setting, const agreed_settings_t *values, char word[S_WORD_MAX])
{
    uint64_t value;
    memcpy (&value, (const char *) values + setting->offset, sizeof value);
    if (s_is_policy (setting))
        return map_setting_print (MAP_SETTING_policy, value, word);
    snprintf (word, S_WORD_MAX, "%" PRIu64 " ms", value);
    return word;
}

static void
s_check_agreed (const s_check_t *check, const s_agreed_t *setting)
{
    const view_t *view = check->view;
    char words[2][S_WORD_MAX];
    bool is_agreed = s_is_policy (setting) ? view->agreed.policy : view->agreed.lease;
    const char *expected = is_agreed ? s_format (setting, &view->agreed, words[0]) : NULL;
    const member_t *first = NULL;
    for (uint32_t index = 0; index < view->members_count; index++) {
        const member_t *member = &view->members[index];
        const member_settings_t *settings = member->witness ? NULL : s_settings (check, member);
        if (!settings)
            continue;
        if (!expected) {
            first = member;
            expected = s_format (setting, &settings->requested, words[0]);
        }
        const char *own = s_format (setting, &settings->requested, words[1]);
        if (strcmp (own, expected) == 0)
            continue;
        if (first)
            s_report (check, FINDING_SETTING_MIXED, member, "%s is %s on member %s, but %s on member %s",
                      setting->name, own, member->name, expected, first->name);
        else
            s_report (check, FINDING_SETTING_PENDING, member,
                      "%s is %s on member %s, but the cluster uses %s", setting->name, own, member->name,
                      expected);
        return;
    }
}

//  ------------------------------------------------------------------------------------------------
//  Other settings

static bool
s_find_value (const s_check_t *check, const member_t *member, bytes_t name, bytes_t *value)
{
    const member_settings_t *settings = s_settings (check, member);
    if (!settings)
        return false;
    mp_reader_t reader = mp_of (buf_bytes (&settings->report));
    for (reported_setting_t item; settings_report_next (&reader, &item);)
        if (item.kind == REPORTED_VALUE && bytes_equal (item.name, name)) {
            *value = item.text;
            return true;
        }
    return false;
}

//  Finds a member with the majority's value, if there is a majority (Boyer and Moore's vote).
static const member_t *
s_find_common (const s_check_t *check, bytes_t name, bytes_t *common)
{
    const member_t *holder = NULL;
    for (uint32_t index = 0, lead = 0; index < check->view->members_count; index++) {
        bytes_t value;
        if (!s_find_value (check, &check->view->members[index], name, &value))
            continue;
        if (lead == 0) {
            holder = &check->view->members[index];
            *common = value;
        }
        lead = bytes_equal (value, *common) ? lead + 1 : lead - 1;
    }
    return holder;
}

static void
s_compare (const s_check_t *check, const char *name)
{
    bytes_t common = bytes_str (""), value;
    const member_t *holder = s_find_common (check, bytes_str (name), &common);
    for (uint32_t index = 0; holder && index < check->view->members_count; index++) {
        const member_t *member = &check->view->members[index];
        if (!s_find_value (check, member, bytes_str (name), &value) || bytes_equal (value, common))
            continue;
        bool hides_keys = strcmp (name, "gateway.map") == 0;
        s_report (check, hides_keys ? FINDING_KEYS_HIDDEN : FINDING_SETTING_DIFFERS, member,
                  "%s is \"%.*s\" on member %s, but \"%.*s\" on member %s", name, S_BYTES (value),
                  member->name, S_BYTES (common), holder->name);
        return;
    }
}

static void
s_compare_all (const s_check_t *check)
{
    enum { MEMBER, COMPARED, AGREED, BOOTSTRAP };
    static const char *const s_names[] = {
#define SETTING(section, name, scope, ...) (scope) == COMPARED ? #section "." #name : NULL,
#include "setting.def"
#undef SETTING
    };
    for (size_t at = 0; at < sizeof s_names / sizeof *s_names; at++)
        //  The previous release reports another default for cluster.read, which is in force until then.
        if (s_names[at]
            && (check->view->level >= FEATURE_READ_QUORUM || strcmp (s_names[at], "cluster.read") != 0))
            s_compare (check, s_names[at]);
}

static void
s_check_members (const s_check_t *check)
{
    unsigned small = 0, implausible = 0, open = 0;
    for (uint32_t index = 0; index < check->view->members_count; index++) {
        const member_t *member = &check->view->members[index];
        const member_settings_t *settings = s_settings (check, member);
        if (member_is_too_small (member) && small++ < S_NAMED_MAX)
            check->report (check->arg, &(finding_t) { .kind = FINDING_TOO_SMALL, .node = member->id });
        if (!settings)
            continue;
        mp_reader_t reader = mp_of (buf_bytes (&settings->report));
        for (reported_setting_t item; settings_report_next (&reader, &item);)
            if (item.kind == REPORTED_IMPLAUSIBLE && implausible++ < S_NAMED_MAX)
                s_report (check, FINDING_SETTING_IMPLAUSIBLE, member, "%.*s is %.*s", S_BYTES (item.name),
                          S_BYTES (item.text));
            else if (item.kind == REPORTED_OPEN_PORTS && open++ < S_NAMED_MAX)
                s_report (check, FINDING_OPEN_PORTS, member, "%.*s %.*s", S_BYTES (item.name),
                          S_BYTES (item.text));
    }
}

void
cluster_find_settings (const cluster_t *self, const view_t *observed, health_fn *report, void *arg)
{
    const s_check_t check = { self, observed, report, arg };
    s_check_members (&check);
    if (observed->members_count == 1)
        return;
    for (size_t at = 0; at < sizeof s_agreed / sizeof *s_agreed; at++)
        s_check_agreed (&check, &s_agreed[at]);
    s_compare_all (&check);
}
