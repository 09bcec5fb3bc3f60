//  op_options: which options each operation honors, and what happens to the others. A write is refused if
//  such an option could have been meant to restrict or alter it. All others are listed in meta.ignored.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OP_OPTIONS_H_INCLUDED
#define OP_OPTIONS_H_INCLUDED

#include "wire.h"

//  Only routers and gateways send these.
#define OPT_INTERNAL                                                                                         \
    (OPT_fwd | OPT_epoch | OPT_relayed | OPT_detach | OPT_far | OPT_split | OPT_result | OPT_nodes           \
     | OPT_plain | OPT_cause | OPT_park | OPT_after | OPT_acks | OPT_ticket | OPT_yield | OPT_publication    \
     | OPT_oversize | OPT_whole | OPT_origin | OPT_execute | OPT_minsync | OPT_vote | OPT_lazy)

//  Every operation accepts these.
#define OPT_COMMON                                                                                           \
    (OPT_INTERNAL | OPT_session | OPT_ack | OPT_deadline | OPT_sent | OPT_attach | OPT_must | OPT_announce   \
     | OPT_mirror)

typedef struct {
    option_set_t honored; // Besides OPT_COMMON
    option_set_t refused;
} op_options_t;

extern const op_options_t op_options[OP_LIMIT];

//  Moves the `unused` options from options->given to options->ignored. Returns false if the request must be
//  refused instead; *why is then valid until the next call on this thread.
bool
op_options_ignore (unsigned op, options_t *options, option_set_t unused, const char **why);

//  The further options of a gateway's request. Native clients do not have them.
static inline option_set_t
op_options_of_gateway (unsigned op, option_set_t given)
{
    if (op == OP_GET && given & OPT_nodes)
        return OPT_count;
    if (op == OP_WAIT && given & OPT_ticket)
        return OPT_type | OPT_count | OPT_release;
    return (op == OP_TAKE || op == OP_WAIT) && given & OPT_plain ? OPT_count : 0;
}

//  Calls op_options_ignore for all options that the operation does not honor.
static inline bool
op_options_check (unsigned op, options_t *options, const char **why)
{
    option_set_t unused = options->given & ~(op_options[op].honored | OPT_COMMON);
    if (unused)
        unused &= ~op_options_of_gateway (op, options->given);
    options->ignored = 0;
    return !unused || op_options_ignore (op, options, unused, why);
}

//  Decodes and checks the options of a request.
static inline bool
op_options_decode (const request_t *request, options_t *options, const char **why)
{
    return options_decode (request->options, options, why) && op_options_check (request->op, options, why);
}

//  Adds the unknown and ignored options to the request's reply, if that is the only one at out[from…].
void
op_options_report (const request_t *request, const options_t *options, buf_t *out, size_t from);

#endif
