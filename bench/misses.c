//  misses: what two dependent cache misses cost, with as much memory as bench-local has for tables and for
//  entries, and nothing of zgrid. A processor overlaps those of successive lookups only if few instructions
//  lie between them: this shows how few, and the least time that a lookup with more of them can take.
//  Prints one line of JSON; figures are nanoseconds for each lookup.
//  SPDX-License-Identifier: MPL-2.0
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>

#define BUCKETS (14u << 14) // Of 64 bytes
#define ENTRIES 1000000u
#define ENTRY_WORDS 17
#define LOOKUPS 320000
#define GROUP 16

static uint64_t (*s_buckets)[8], (*s_entries)[ENTRY_WORDS];
static uint64_t s_state = 1;
static volatile uint64_t s_seen;

static inline uint64_t
s_random (uint64_t below)
{
    s_state = s_state * 6364136223846793005u + 1;
    return (s_state >> 32) * below >> 32;
}

static double
s_now_ns (void)
{
    struct timespec now;
    clock_gettime (CLOCK_THREAD_CPUTIME_ID, &now);
    return (double) now.tv_sec * 1e9 + (double) now.tv_nsec;
}

static inline uint64_t
s_read (const uint64_t *entry)
{
    return entry[0] + entry[8] + entry[ENTRY_WORDS - 1];
}

//  between: about so many instructions that wait for nothing follow each lookup.
static double
s_one_at_a_time (unsigned between)
{
    uint64_t seen = 0, one = 0, other = 0;
    double began = s_now_ns ();
    for (int at = 0; at < LOOKUPS; at++) {
        seen += s_read (s_entries[s_buckets[s_random (BUCKETS)][at % 8]]);
        for (unsigned left = between / 20; left; left--)
#pragma GCC unroll 9
            for (int pair = 0; pair < 9; pair++) {
                one++, other++;
                __asm__ volatile("" : "+r"(one), "+r"(other));
            }
    }
    s_seen = seen;
    return (s_now_ns () - began) / LOOKUPS;
}

//  With as many instructions for each key, before the misses of the group.
static double
s_in_groups (unsigned between)
{
    uint64_t seen = 0, one = 0, other = 0;
    double began = s_now_ns ();
    for (int at = 0; at < LOOKUPS; at += GROUP) {
        const uint64_t *found[GROUP];
        for (unsigned left = GROUP * between / 20; left; left--)
#pragma GCC unroll 9
            for (int pair = 0; pair < 9; pair++) {
                one++, other++;
                __asm__ volatile("" : "+r"(one), "+r"(other));
            }
        for (int key = 0; key < GROUP; key++)
            found[key] = s_entries[s_buckets[s_random (BUCKETS)][key % 8]];
        for (int key = 0; key < GROUP; key++)
            seen += s_read (found[key]);
    }
    s_seen = seen;
    return (s_now_ns () - began) / LOOKUPS;
}

int
main (void)
{
    size_t size = sizeof *s_entries * ENTRIES, large = (size_t) 64 << 20;
    s_buckets = aligned_alloc (64, sizeof *s_buckets * BUCKETS);
    s_entries = mmap (NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (!s_buckets || s_entries == MAP_FAILED) {
        fputs ("bench-misses: no memory\n", stderr);
        return 1;
    }
    //  As with two storage actors
    madvise ((char *) s_entries + large, size - large, MADV_HUGEPAGE);
    for (uint64_t at = 0; at < ENTRIES; at++)
        s_entries[at][0] = s_entries[at][8] = at;
    for (uint64_t at = 0; at < BUCKETS * 8; at++)
        s_buckets[at / 8][at % 8] = s_random (ENTRIES);
    static const unsigned s_between[] = { 100, 200, 300, 400, 600, 860 };
    for (size_t at = 0; at < sizeof s_between / sizeof s_between[0]; at++)
        printf ("%s\"single_%u\": %.0f", at ? ", " : "{", s_between[at], s_one_at_a_time (s_between[at]));
    printf (", \"group_0\": %.0f", s_in_groups (0));
    printf (", \"group_500\": %.0f}\n", s_in_groups (500));
    free (s_buckets);
    return 0;
}
