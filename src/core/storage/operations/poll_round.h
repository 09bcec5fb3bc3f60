//  poll_round: a primary's answer in a round (data/watches/watch_round.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef POLL_ROUND_H_INCLUDED
#define POLL_ROUND_H_INCLUDED

#include "data/watches/watch_poll.h"
#include "storage/maps/storage_state.h"

#define POLL_ROUND_STEPS 65536 // Records of intents that one poll examines. Further ones count as watched

//  Appends an item for each transaction that may still add watched changes to the committed history, and one
//  with the end of that history unless the span has reached it. It takes its work from *steps_p.
void
poll_round_report (storage_t *storage, const partition_t *part, const map_history_t *history,
                   const watch_filter_t *filter, const watch_span_t *span, uint32_t *steps_p, buf_t *out);

#endif
