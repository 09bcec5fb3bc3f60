//  args: parses command arguments: keywords in any case, integers.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ARGS_H_INCLUDED
#define ARGS_H_INCLUDED

#include <stdckdint.h>

#include "base/bytes.h"

//  True if the argument is this keyword, ignoring case; name is in upper case.
static inline bool
word_is (bytes_t word, const char *name)
{
    size_t size = strlen (name);
    if (word.size != size)
        return false;
    for (size_t at = 0; at < size; at++) {
        uint8_t letter = word.data[at];
        if ((letter >= 'a' && letter <= 'z' ? letter - 32 : letter) != (uint8_t) name[at])
            return false;
    }
    return true;
}

//  A decimal integer as Redis accepts it: an optional "-", no "+", no spaces, no leading zeros.
static inline bool
word_int (bytes_t word, int64_t *number)
{
    bool minus = word.size && word.data[0] == '-';
    size_t at = minus;
    uint64_t sum = 0, most = (uint64_t) INT64_MAX + minus;
    if (at == word.size || (word.data[at] == '0' && word.size > 1))
        return false;
    for (; at < word.size; at++) {
        uint8_t digit = (uint8_t) (word.data[at] - '0');
        if (digit > 9 || sum > (most - digit) / 10)
            return false;
        sum = sum * 10 + digit;
    }
    *number = minus ? (int64_t) (0 - sum) : (int64_t) sum;
    return true;
}

//  Only digits; none mean 0.
static inline bool
word_uint (bytes_t word, uint64_t *number)
{
    *number = 0;
    for (size_t at = 0; at < word.size; at++) {
        uint8_t digit = (uint8_t) (word.data[at] - '0');
        if (digit > 9 || ckd_mul (number, *number, 10u) || ckd_add (number, *number, digit))
            return false;
    }
    return true;
}

#endif
