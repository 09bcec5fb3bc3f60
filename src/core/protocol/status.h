//  status: names and texts of include/zgrid_status.def, for the core.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STATUS_H_INCLUDED
#define STATUS_H_INCLUDED

#include <stdbool.h>
#include <string.h>
#include <zgrid_error.h>

#define STATUS_NO_QUORUM "this member has no quorum; use another member, or run `zgrid check`"

//  Never NULL; see zgrid_status_name and zgrid_status_text.
const char *
    status_name (int status);
const char *
    status_text (int status);

#endif
