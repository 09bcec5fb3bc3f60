//  watch_request: see watch_request.h.
//  SPDX-License-Identifier: MPL-2.0
#include "watch_request.h"

#include "base/text/utf8.h"
#include "protocol/slot.h"
#include "protocol/status.h"

#define S_KEY_MAX 65536

static unsigned
s_refuse (const char **why, unsigned status, const char *text)
{
    *why = text;
    return status;
}

unsigned
watch_request_check (const view_t *view, const request_t *request, const options_t *options, const char **why)
{
    if (request->map.size == 0 || request->map.size > WIRE_MAP_NAME_MAX || !utf8_is_valid (request->map))
        return s_refuse (why, ZGRID_MALFORMED, "a map name must be UTF-8 text of 1 to 255 bytes");
    if (view_map (view, request->map)->mode == MAP_AP)
        return s_refuse (why, ZGRID_NOT_IN_AP_MODE, "a map in AP mode cannot be watched");
    if (request->key.size > S_KEY_MAX)
        return s_refuse (why, ZGRID_TOOBIG, "the key is longer than limits.key_max");
    if (request->value.kind != VALUE_NIL && request->value.kind != VALUE_BYTES)
        return s_refuse (why, ZGRID_MALFORMED, "the value must be a cursor or nil");
    if ((options->given & OPT_wait) && options->wait > WATCH_WAIT_MAX)
        return s_refuse (why, ZGRID_MALFORMED, "wait must be at most 60,000 ms");
    if ((options->given & OPT_count) && (options->count == 0 || options->count > WATCH_COUNT_MAX))
        return s_refuse (why, ZGRID_MALFORMED, "count must be between 1 and 10,000");
    if ((options->given & OPT_rows) && (options->given & OPT_elements))
        return s_refuse (why, ZGRID_MALFORMED, "the options rows and elements exclude each other");
    return ZGRID_OK;
}

static watch_filter_t
s_filter (const request_t *request, const options_t *options)
{
    bool is_key = request->has_key && !(options->given & OPT_prefix);
    return (watch_filter_t) { is_key ? WATCH_KEY : WATCH_PREFIX,
                              request->has_key ? request->key : bytes_of (NULL, 0) };
}

//  The partitions that a filter covers.
static uint32_t
s_first_partition (const view_t *view, const watch_filter_t *filter, uint32_t *count)
{
    *count = filter->scope == WATCH_KEY ? 1 : view->partitions;
    return filter->scope == WATCH_KEY ? slot_partition (slot_of_key (filter->key), view->partitions) : 0;
}

unsigned
watch_request_check_filter (const request_t *request, const options_t *options,
                            const watch_filter_t *of_cursor, const char **why)
{
    watch_filter_t filter = s_filter (request, options);
    if (request->has_key && !watch_filter_equal (&filter, of_cursor))
        return s_refuse (why, ZGRID_MALFORMED, "the cursor belongs to a watch of another key or prefix");
    return ZGRID_OK;
}

static unsigned
s_check_cursor (const view_t *view, const request_t *request, const options_t *options,
                const watch_cursor_t *cursor, const char **why)
{
    uint32_t count;
    if (cursor->cluster != view->cluster)
        return s_refuse (why, ZGRID_CLUSTER_MISMATCH,
                         "the cursor is from another cluster; open a new watch with a snapshot");
    if (cursor->map != watch_cursor_map_id (request->map))
        return s_refuse (why, ZGRID_MALFORMED, "the cursor belongs to another map");
    if (watch_request_check_filter (request, options, &cursor->filter, why) != ZGRID_OK)
        return ZGRID_MALFORMED;
    if (s_first_partition (view, &cursor->filter, &count) != cursor->first || count != cursor->count)
        return s_refuse (why, ZGRID_MALFORMED, "the cursor does not match the cluster's partitions");
    return ZGRID_OK;
}

unsigned
watch_request_make_cursor (const view_t *view, const request_t *request, const options_t *options,
                           watch_cursor_t **cursor_p, watch_resume_t *resume, const char **why)
{
    if (request->value.kind == VALUE_BYTES) {
        unsigned status = watch_cursor_decode_resume (request->value.bytes, cursor_p, resume);
        if (status == ZGRID_MALFORMED)
            return s_refuse (why, status, "the cursor is garbled or truncated");
        return status ? status : s_check_cursor (view, request, options, *cursor_p, why);
    }
    watch_filter_t filter = s_filter (request, options);
    uint32_t count, first = s_first_partition (view, &filter, &count);
    *cursor_p = watch_cursor_new (view->cluster, watch_cursor_map_id (request->map), &filter, first, count);
    for (uint32_t at = 0; *cursor_p && at < count; at++)
        (*cursor_p)->spans[at].in_snapshot = (options->given & OPT_snapshot) != 0;
    return *cursor_p ? ZGRID_OK : ZGRID_NOMEM;
}

option_set_t
watch_request_poll_options (const options_t *options)
{
    option_set_t given = options->given | (options->given & OPT_rows ? OPT_commits : 0);
    return given & (OPT_elements | OPT_skipkept | OPT_commits | OPT_rows);
}

unsigned
watch_request_check_resume (const watch_resume_t *resume, option_set_t options, const char **why)
{
    if (resume->flags && !(options & OPT_commits))
        return s_refuse (why, ZGRID_MALFORMED,
                         "the cursor belongs to a watch with the option commits or rows");
    if (!(resume->flags & WATCH_RESUME_ROWS) != !(options & OPT_rows))
        return s_refuse (why, ZGRID_MALFORMED,
                         "give the option rows with all requests of a watch, or with none");
    return ZGRID_OK;
}
