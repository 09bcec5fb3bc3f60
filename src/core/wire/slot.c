//  slot: see slot.h. CRC eight bytes at a time ("slicing-by-8": Kounavis and Berry, "A Systematic
//  Approach to Building High Performance Software-Based CRC Generators", ISCC 2005). The tables are
//  computed once, before main.
//  SPDX-License-Identifier: MPL-2.0
#include "slot.h"

static uint16_t s_table[8][256];

__attribute__ ((constructor)) static void
s_make_table (void)
{
    for (unsigned at = 0; at < 256; at++) {
        unsigned crc = at << 8;
        for (int bit = 0; bit < 8; bit++)
            crc = crc & 0x8000 ? (crc << 1) ^ 0x1021 : crc << 1;
        s_table[0][at] = (uint16_t) crc;
    }
    for (int row = 1; row < 8; row++)
        for (unsigned at = 0; at < 256; at++) {
            uint16_t crc = s_table[row - 1][at];
            s_table[row][at] = (uint16_t) (crc << 8) ^ s_table[0][crc >> 8];
        }
}

//  Adds eight bytes.
static inline unsigned
s_crc_word (unsigned crc, const uint8_t *data)
{
    return s_table[7][data[0] ^ (crc >> 8)] ^ s_table[6][data[1] ^ (crc & 0xff)] ^ s_table[5][data[2]]
           ^ s_table[4][data[3]] ^ s_table[3][data[4]] ^ s_table[2][data[5]] ^ s_table[1][data[6]]
           ^ s_table[0][data[7]];
}

//  The CRC, and in the same pass whether there is a '{'. Bytes that fill no word come first: the CRC is still
//  0 there, so their lookups do not wait for each other.
static inline unsigned
s_crc (const uint8_t *data, size_t size, bool *opens)
{
    unsigned crc = 0;
    uint64_t found = 0;
    for (; size % 8; data++) {
        crc ^= s_table[--size % 8][*data];
        found |= *data == '{' ? 0x80 : 0;
    }
    for (; size; size -= 8, data += 8) {
        //  A byte of the word is zero where the key has a '{' (Mycroft's test for a zero byte)
        uint64_t word = bytes_load8 (data) ^ UINT64_C (0x7b7b7b7b7b7b7b7b);
        found |= (word - UINT64_C (0x0101010101010101)) & ~word;
        crc = s_crc_word (crc, data);
    }
    *opens = found & UINT64_C (0x8080808080808080);
    return crc;
}

uint16_t
slot_crc16 (const uint8_t *data, size_t size)
{
    bool opens;
    return (uint16_t) s_crc (data, size, &opens);
}

//  For a key with a '{'. whole: the CRC of all of it.
static __attribute__ ((noinline)) uint32_t
s_slot_of_tag (bytes_t key, unsigned whole)
{
    const uint8_t *start = (const uint8_t *) memchr (key.data, '{', key.size) + 1;
    const uint8_t *close = memchr (start, '}', (size_t) (key.data + key.size - start));
    return (close && close > start ? slot_crc16 (start, (size_t) (close - start)) : whole) % SLOT_COUNT;
}

uint32_t
slot_of_key (bytes_t key)
{
    bool opens;
    unsigned crc = s_crc (key.data, key.size, &opens);
    return opens ? s_slot_of_tag (key, crc) : crc % SLOT_COUNT;
}
