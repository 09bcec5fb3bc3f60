//  capture_impl: the private state of this directory.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CAPTURE_IMPL_H_INCLUDED
#define CAPTURE_IMPL_H_INCLUDED

#include "base/buf.h"
#include "change_feed.h"

struct capture {
    change_feed_t *feed;          // NULL: none
    bool feed_all;                // Of all maps, not only of those with events
    bool feed_only_tracking;      // Nothing but CLIENT TRACKING needs the feed
    const _Atomic uint64_t *feed_topics; // See storage_feed_topics
    uint32_t tail_count;     // storage/feeds/log_tail.h
    uint64_t tail_bytes;
    //  For poll_wait.c
    buf_t filters;
    struct {
        uint64_t appended; // histories.appended at the last refresh, or when the present delay began
        uint64_t due;      // When that delay ends; 0: there is none
    } refresh;
};

//  How far an earlier primary has published the partition's changes.
struct partition_capture {
    uint64_t reported;       // Up to here certainly, so they are not published again
    uint64_t maybe_reported; // Up to here possibly, so they are marked as repeats
};

#endif
