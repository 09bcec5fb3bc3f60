//  watch_request: checks a CHANGES request, and turns it into a cursor. Each function that returns a status
//  sets *why to the text of its refusal.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WATCH_REQUEST_H_INCLUDED
#define WATCH_REQUEST_H_INCLUDED

#include "cluster/view/view.h"
#include "data/watches/watch_cursor.h"

unsigned
watch_request_check (const view_t *view, const request_t *request, const options_t *options,
                     const char **why);

//  A request need not repeat its cursor's key or prefix, but it must not name another one.
unsigned
watch_request_check_filter (const request_t *request, const options_t *options,
                            const watch_filter_t *of_cursor, const char **why);

//  Decodes the request's cursor, or makes one for a new watch. The caller frees the cursor and the buffer in
//  `resume`, even after a failure.
unsigned
watch_request_make_cursor (const view_t *view, const request_t *request, const options_t *options,
                           watch_cursor_t **cursor_p, watch_resume_t *resume, const char **why);

//  Returns the options that the polls depend on.
option_set_t
watch_request_poll_options (const options_t *options);

//  Checks that a watch can continue with these poll options.
unsigned
watch_request_check_resume (const watch_resume_t *resume, option_set_t options,
                            const char **why);

#endif
