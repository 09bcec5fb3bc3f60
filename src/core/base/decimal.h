//  decimal: the decimal numbers of INCRBYFLOAT and HINCRBYFLOAT, which are stored as text.
//  SPDX-License-Identifier: MPL-2.0
#ifndef DECIMAL_H_INCLUDED
#define DECIMAL_H_INCLUDED

#include "bytes.h"

#define DECIMAL_TEXT_MAX 5120 // A long double has up to 4,933 digits before its point

//  Parses a number without spaces, hexadecimal digits or names. Returns false if it is invalid.
bool
decimal_parse (bytes_t text, long double *number_p);
//  Formats like Redis 7, with up to 17 digits after the point. Returns the size.
size_t
decimal_print (long double number, char text[DECIMAL_TEXT_MAX]);

#endif
