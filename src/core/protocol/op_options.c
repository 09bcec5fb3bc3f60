//  op_options: see op_options.h.
//  SPDX-License-Identifier: MPL-2.0
#include "op_options.h"

#include <stdio.h>

#define OPTS_EXPIRY (OPT_TTLS | OPT_keepttl | OPT_newttl)
#define S_FILTERS (OPT_match | OPT_regex | OPT_type | OPT_prefix)
#define S_CONDITIONS (OPT_nx | OPT_xx | OPT_gt | OPT_lt | OPT_ifversion | OPT_ifeq | OPT_load | OPT_fence)
//  A write that ignored one of these would do something that its sender did not ask for.
#define S_CRITICAL (OPTS_EXPIRY | S_FILTERS | S_CONDITIONS | OPT_delay | OPT_attempts | OPT_offset | OPT_into)

//  `harmless` lists the critical options that cannot change the result of this operation.
#define WRITE_WITH(honored, harmless)                                                                        \
    {                                                                                                        \
        (honored), S_CRITICAL & ~((honored) | (harmless))                                                    \
    }
#define READ_WITH(honored)                                                                                   \
    {                                                                                                        \
        (honored), 0                                                                                         \
    }
#define KEY_WRITE_WITH(honored, harmless) WRITE_WITH (OPT_fence | (honored), harmless)
#define KEY_READ_WITH(honored) READ_WITH (OPT_fence | OPT_read | (honored))

#define OPTS_TTL (OPT_TTLS | OPT_keepttl)
#define OPTS_LEASE (OPT_ex | OPT_px)
#define LIKE_EXPIRE KEY_WRITE_WITH (OPT_nx | OPT_xx | OPT_gt | OPT_lt | OPT_type, 0)
#define LIKE_INCR KEY_WRITE_WITH (OPTS_EXPIRY | OPT_initial, 0)

const op_options_t op_options[OP_LIMIT] = {
#define OP(name, number, routing, writes, repeatable, handler, answer, right, traits, options, ...)          \
    [number] = options,
#include "op.def"
#undef OP
};

bool
op_options_ignore (unsigned op, options_t *options, option_set_t unused, const char **why)
{
    static _Thread_local char s_why[WIRE_ERROR_MAX];
    //  A client may list newttl in `must` even for a read, if the program reuses the options of a write.
    option_set_t required = options->given & OPT_must ? options->required & ~OPT_newttl : 0;
    unused &= options->given;
    option_set_t refused = unused & (op_options[op].refused | required);
    if (refused) {
        snprintf (s_why, sizeof s_why, "%s cannot use the option %s%s", op_info (op)->name,
                  option_name (refused), refused & op_options[op].honored ? " here" : "");
        *why = s_why;
        return false;
    }
    options->given &= ~unused;
    options->ignored |= unused;
    return true;
}

void
op_options_report (const request_t *request, const options_t *options, buf_t *out, size_t from)
{
    buf_t names = BUF_INIT;
    options_list_ignored (request->options, options, &names);
    wire_add_ignored (out, from, request->id, buf_bytes (&names));
    buf_clear (&names);
}
