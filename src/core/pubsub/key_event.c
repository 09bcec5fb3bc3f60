//  key_event: see key_event.h.
//  SPDX-License-Identifier: MPL-2.0
#include "key_event.h"

#include "cluster/view.h"
#include "base/json.h"
#include "collection/collection.h"
#include "replication/log_entry.h"
#include "wire/wire.h"
#include "base/utf8.h"

unsigned
key_event_mask (const change_feed_change_t *change)
{
    if (change->kind == CHANGE_FEED_PUT)
        return MAP_EVENT_PUT;
    if (change->kind == CHANGE_FEED_DESTROY || change->reason == REMOVAL_DELETED)
        return MAP_EVENT_DELETE;
    return change->reason == REMOVAL_EVICTED ? MAP_EVENT_EVICT : MAP_EVENT_EXPIRE;
}

static const char *
s_name (const change_feed_change_t *change)
{
    switch (key_event_mask (change)) {
#define KEY_EVENT(NAME, name, purpose)                                                                       \
    case MAP_EVENT_##NAME:                                                                                   \
        return name;
#include "key_event.def"
#undef KEY_EVENT
        default:
            return "";
    }
}

static const char *
s_reason (const change_feed_change_t *change)
{
    if (change->kind == CHANGE_FEED_DESTROY)
        return "destroyed";
    switch ((removal_t) change->reason) {
        case REMOVAL_EXPIRED:
            return "expired";
        case REMOVAL_IDLE:
            return "idle";
        case REMOVAL_EVICTED:
            return "evicted";
        default:
            return "deleted";
    }
}

static void
s_key (buf_t *out, const change_feed_change_t *change)
{
    if (change->kind == CHANGE_FEED_DESTROY)
        buf_add_text (out, ",\"key\":null");
    else if (utf8_is_valid (change->key)) {
        buf_add_text (out, ",\"key\":");
        json_text (out, change->key);
    } else {
        buf_add_text (out, ",\"key64\":\"");
        json_base64 (out, change->key);
        buf_add_text (out, "\"");
    }
}

static const char *
s_cause_name (unsigned cause)
{
    static const char *const combined[] = { "SUNIONSTORE", "SINTERSTORE", "SDIFFSTORE", "ZRANGESTORE",
                                            "STEP" };
    if (cause >= LOG_CAUSE_SUNIONSTORE && cause <= LOG_CAUSE_STEP)
        return combined[cause - LOG_CAUSE_SUNIONSTORE];
    bool is_command = cause >= LOG_CAUSE_COLLECTION && cause < LOG_CAUSE_COLLECTION + COLLECTION_COMMANDS;
    return is_command ? collection_commands[cause - LOG_CAUSE_COLLECTION].name : op_info (cause)->name;
}

void
key_event_encode (const change_feed_change_t *change, const key_event_source_t *source, buf_t *out)
{
    buf_add_text (out, "{\"event\":");
    json_text (out, bytes_str (s_name (change)));
    buf_add_text (out, ",\"map\":");
    json_text (out, change->map);
    s_key (out, change);
    if (change->cause & ~LOG_CAUSE_TTL) {
        buf_add_text (out, ",\"by\":");
        json_text (out, bytes_str (s_cause_name (change->cause & ~LOG_CAUSE_TTL)));
        buf_add_text (out, change->cause & LOG_CAUSE_TTL ? ",\"timed\":true" : "");
    }
    if (change->kind != CHANGE_FEED_PUT) {
        buf_add_text (out, ",\"reason\":");
        json_text (out, bytes_str (s_reason (change)));
    }
    json_number (out, "version", change->version);
    json_number (out, "at", source->at);
    buf_add_text (out, ",\"node\":");
    json_text (out, bytes_str (source->node));
    json_number (out, "actor", source->actor);
    json_number (out, "partition", change->partition);
    json_number (out, "seq", change->number);
    buf_add_text (out, change->repeat ? ",\"repeat\":true}" : "}");
}

bool
key_event_channel_with (const char *prefix, bytes_t map, char channel[KEY_EVENT_CHANNEL_MAX], size_t *size)
{
    bytes_t head = bytes_str (prefix);
    if (map.size > KEY_EVENT_CHANNEL_MAX - head.size || memchr (map.data, 0, map.size))
        return false;
    memcpy (channel, head.data, head.size);
    memcpy (channel + head.size, map.data, map.size);
    *size = head.size + map.size;
    return true;
}

bool
key_event_channel (bytes_t map, char channel[KEY_EVENT_CHANNEL_MAX], size_t *size)
{
    return key_event_channel_with (KEY_EVENT_CHANNEL, map, channel, size);
}
