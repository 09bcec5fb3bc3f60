//  logged_result: chooses what the log holds of a large result (replication 8).
//
//  The primary keeps the whole result. But sending it to every replica and disk would make a GETDEL as slow
//  as a PUT of the same value, and would hold up the partition's other writes on a thin link.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOGGED_RESULT_H_INCLUDED
#define LOGGED_RESULT_H_INCLUDED

#include "storage/requests/call.h"

//  Returns the result itself, or a substitute that may be stored in `room`.
bytes_t
logged_result_choose (const op_context_t *call, bytes_t result, uint8_t room[SESSION_RESULT_INLINE]);

#endif
