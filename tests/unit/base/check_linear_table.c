//  linear_table: lookups and iterations while the table grows and shrinks.
//  SPDX-License-Identifier: MPL-2.0
#include "base/hash.h"
#include "base/linear_table.h"
#include "lib/test.h"

#define ITEMS 3000
#define STAYING 100

static linear_table_t s_table;
static linear_link_t s_items[ITEMS];
static unsigned s_visits[ITEMS];

static uint64_t
s_hash (const linear_link_t *link)
{
    return hash_mix ((uint64_t) (link - s_items) + 1);
}

static void
s_add (unsigned from, unsigned to)
{
    for (unsigned at = from; at < to; at++) {
        s_visits[at] = 0;
        if (!linear_table_reserve (&s_table, s_hash))
            ck_abort ();
        linear_table_add (&s_table, &s_items[at]);
    }
}

static void
s_count (void *table, linear_link_t *link)
{
    s_visits[link - s_items]++;
    if (table)
        linear_table_remove (table, link);
}

TEST_CASE ("linear table", .timeout = TEST_TIMEOUT);

TEST (an_iteration_may_remove_every_item_and_the_memory_is_returned)
{
    s_add (0, ITEMS);
    for (unsigned at = 0; at < ITEMS; at++) {
        const linear_link_t *link = linear_table_find (&s_table, s_hash (&s_items[at]));
        while (link && link != &s_items[at])
            link = link->next;
        ck_assert_ptr_nonnull (link);
    }
    for (uint64_t position = 0; position < LINEAR_TABLE_END;)
        position = linear_table_visit (&s_table, position, LINEAR_TABLE_END, s_count, &s_table);
    ck_assert_uint_eq (s_table.count, 0);
    ck_assert_uint_le (s_table.room, 32);
    linear_table_clear (&s_table);
}

TEST (each_item_is_visited_once_while_the_table_changes_its_size)
{
    s_add (0, STAYING);
    for (uint64_t position = 0; position < LINEAR_TABLE_END;) {
        position = linear_table_visit (&s_table, position, LINEAR_TABLE_END, s_count, NULL);
        if (s_table.count == STAYING)
            s_add (STAYING, ITEMS);
        else
            for (unsigned at = STAYING; at < ITEMS; at++)
                linear_table_remove (&s_table, &s_items[at]);
    }
    for (unsigned at = 0; at < STAYING; at++)
        ck_assert_uint_eq (s_visits[at], 1);
    linear_table_clear (&s_table);
}
