//  test.h: what every test program includes. tests/lib/main.c holds the only main.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TEST_H_INCLUDED
#define TEST_H_INCLUDED

#include <assert.h>
#include <check.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

//  Each program defines this: its suite.
Suite *
    test_suite (void);

//  libcheck writes where a test is into a file after each assertion that holds. Once a line is enough: loops
//  with millions of them took minutes.
static inline void
test_mark (const char *file, unsigned line)
{
    static bool s_seen[8192]; // Threads of actors assert, too
    if (!__atomic_load_n (&s_seen[line % 8192], __ATOMIC_RELAXED)
        && !__atomic_exchange_n (&s_seen[line % 8192], true, __ATOMIC_RELAXED))
        _mark_point (file, (int) line);
}
#define _mark_point(file, line) test_mark (file, line)

//  What takes several times as much memory and time
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#    define TEST_SANITIZED 1
#else
#    define TEST_SANITIZED 0
#endif

//  Seconds that one test case may take under a sanitizer or on a busy machine.
#define TEST_TIMEOUT 120

#endif
