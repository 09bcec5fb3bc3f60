//  actor_rows: see actor_rows.h.
//  SPDX-License-Identifier: MPL-2.0
#include "actor_rows.h"

#include "actor_task.h"

//  Fills an array of zgrid_row_t, which points into the message.
static int
s_parse_steps (zmsg_t *message, buf_t *rows)
{
    for (zframe_t *step = zmsg_first (message); step; step = zmsg_next (message)) {
        bool removes = zframe_streq (step, "DEL");
        zframe_t *field = removes || zframe_streq (step, "SET") ? zmsg_next (message) : NULL;
        zframe_t *value = field && !removes ? zmsg_next (message) : NULL;
        if (!field || (!value && !removes))
            return ZGRID_MALFORMED;
        zgrid_row_t row = { actor_frame_bytes (field), actor_frame_bytes (value), removes };
        buf_add (rows, &row, sizeof row);
    }
    return rows->failed ? ZGRID_NOMEM : ZGRID_OK;
}

int
actor_rows_execute (zgrid_presence_t *table, zframe_t *command, zmsg_t *message, const char **why)
{
    bool loads = zframe_streq (command, "LOAD");
    if (zframe_streq (command, "CLEAR") && zmsg_size (message) == 0)
        return zgrid_presence_clear (table);
    if (!loads && !zframe_streq (command, "ROWS")) {
        *why = "an owned table takes ROWS or LOAD with steps, and CLEAR, SYNC or STOP without";
        return zframe_streq (command, "CLEAR") ? ZGRID_MALFORMED : ZGRID_BADOP;
    }
    buf_t parsed = BUF_INIT;
    int status = s_parse_steps (message, &parsed);
    const zgrid_row_t *rows = (const void *) parsed.data;
    if (status == ZGRID_OK)
        status = (loads ? zgrid_presence_load : zgrid_presence_update) (table, rows,
                                                                        parsed.size / sizeof *rows);
    buf_clear (&parsed);
    if (status == ZGRID_MALFORMED)
        *why = "each step must be SET field value, or DEL field";
    else if (status == ZGRID_TOOBIG)
        *why = loads ? "a row can have at most 8 MiB"
                     : "one commit can have at most 10,000 rows and 8 MiB; use LOAD to store more in pieces";
    return status;
}
