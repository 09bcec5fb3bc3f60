//  old_view: converts a view that was stored at a format level which this release no longer speaks.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OLD_VIEW_H_INCLUDED
#define OLD_VIEW_H_INCLUDED

#include "base/buf.h"

//  Returns the level of a stored view, or 0 if the bytes are not a view.
[[nodiscard]] unsigned
old_view_level (bytes_t stored);

//  Appends the same view at VIEW_LEVEL_OLDEST, for view_decode to check. Fields that it lacks get their
//  defaults. The result depends only on `stored`, so members that had the same view still agree afterward.
//  Returns false if it is not a view below that level, or if memory runs out.
[[nodiscard]] bool
old_view_convert (bytes_t stored, buf_t *out);

//  True for a data directory from before level 5. It recorded its machine's time instead of the cluster's,
//  and its locks and sessions did not count toward memory.limit.
static inline bool
old_view_predates_agreed_limits (unsigned level)
{
    return level < 5;
}

#endif
