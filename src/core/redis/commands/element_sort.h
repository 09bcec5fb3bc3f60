//  element_sort: sorts a buffer of encoded elements with little extra memory. It sorts runs of about a
//  megabyte in place, and returns each to the system while it merges them.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ELEMENT_SORT_H_INCLUDED
#define ELEMENT_SORT_H_INCLUDED

#include "base/buf.h"

//  Each element is a MessagePack string.
typedef enum {
    ORDER_BY_POSITION,
    ORDER_BY_VALUE,
    ORDER_BY_NUMBER, // The value as element_parse_number reads it, and then by value
    ORDER_BY_SCORE,  // A real that follows the value, and then by value
    ORDER_BY_LABEL   // A string that follows the value, or nil, which comes first
} element_order_t;

//  Equal elements keep their order in either direction. Returns false if out of memory.
bool
element_sort (buf_t *elements, element_order_t order, bool is_descending);

//  Parses a number as Redis's SORT does.
bool
element_parse_number (bytes_t text, double *number);

#endif
