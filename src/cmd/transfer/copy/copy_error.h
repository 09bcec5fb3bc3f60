//  copy_error: the reason why an import or a mirror has stopped.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COPY_ERROR_H_INCLUDED
#define COPY_ERROR_H_INCLUDED

#include <stdbool.h>
#include <stdio.h>
#include <zgrid_error.h>

typedef struct {
    int status; // ZGRID_OK until something fails
    char text[2048];
} copy_error_t;

//  Records a formatted message and yields false. The first error is kept, because later ones follow from it.
//  This is a macro so that static analysis sees the result.
#define copy_fail(error, code, ...)                                                                          \
    ((error)->status == ZGRID_OK                                                                             \
         ? (void) ((error)->status = (code), snprintf ((error)->text, sizeof (error)->text, __VA_ARGS__))    \
         : (void) 0,                                                                                         \
     false)

static inline bool
copy_out_of_memory (copy_error_t *error)
{
    return copy_fail (error, ZGRID_NOMEM, "this process is out of memory");
}

#endif
