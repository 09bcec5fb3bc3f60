//  cluster_rows: see cluster_rows.h.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster_rows.h"

#include <poll.h>

#include "base/mem.h"
#include "cluster.h"

#define S_ATTEMPTS 6
#define S_PAUSE_MS 500 // Together, the attempts outlast a failover

void
cluster_rows_clear (cluster_rows_t *self)
{
    for (uint32_t at = 0; at < self->page_count; at++)
        stats_table_destroy (&self->pages[at]);
    mem_free (self->pages);
    mem_free (self->rows);
    json_decref (self->members);
    *self = (cluster_rows_t) { .count = 0 };
}

//  Returns NULL if the reply is malformed or memory runs out.
static const stats_table_t *
s_add_page (cluster_rows_t *self, stats_table_id_t which, zgrid_bytes_t reply)
{
    if (!mem_reserve (&self->pages, &self->page_room, self->page_count, sizeof (stats_table_t *)))
        return NULL;
    stats_table_t *page = self->pages[self->page_count++] = stats_table_new (which, UINT32_MAX);
    if (!page || !stats_table_merge (page, bytes_of (reply.data, reply.size)))
        return NULL;
    for (uint32_t row = 0, rows = stats_table_settle (page); row < rows; row++) {
        if (!mem_reserve (&self->rows, &self->room, self->count, sizeof (const cell_t *)))
            return NULL;
        self->rows[self->count++] = stats_table_row (page, row);
    }
    return page;
}

static int
s_read_member (cluster_rows_t *self, const tool_t *tool, stats_table_id_t which, member_link_t link,
               const char *name)
{
    const char *word = stats_table_info (which).word;
    const stats_table_t *page;
    zgrid_bytes_t cursor = { NULL, 0 };
    do {
        zgrid_entry_t entry;
        int status = member_link_query (link, "STATS", word, cursor.size ? &cursor : NULL, &entry);
        if (status != ZGRID_OK)
            return tool_fail (tool, status, zgrid_client_error (link.client));
        page = s_add_page (self, which, entry.value);
        if (!page)
            return tool_report (tool, ZGRID_NOMEM,
                                "cannot read the reply: it is invalid, or memory has run out");
        cursor = (zgrid_bytes_t) { stats_table_cursor (page).data, stats_table_cursor (page).size };
    } while (cursor.size);
    if (stats_table_has_cursor (which) && stats_table_has_more (page))
        return tool_complain (tool, "member %s is not serving its partitions; see zgrid check", name);
    json_array_append_new (self->members, json_string (name));
    return EXIT_DONE;
}

static int
s_read_members (cluster_rows_t *self, tool_t *tool, stats_table_id_t which)
{
    all_stats_t members;
    int code = EXIT_DONE;
    self->members = json_array ();
    if (all_stats_begin (&members, tool, NULL, &code)) {
        code = members.silent ? EXIT_PARTLY : EXIT_DONE;
        for (size_t at = 0; at < all_stats_count (&members); at++)
            if (s_read_member (self, tool, which, all_stats_link (&members, at),
                               all_stats_name (&members, at))
                != EXIT_DONE)
                code = EXIT_PARTLY;
    }
    all_stats_end (&members);
    return code;
}

//  A row of the partition table is [partition, epoch, primary, replicas, learner].
static bool
s_has_same_primaries (json_t *before, json_t *after)
{
    json_t *old = json_object_get (before, "table"), *new = json_object_get (after, "table");
    for (size_t at = 0; at < json_array_size (old); at++)
        if (!json_equal (json_array_get (json_array_get (old, at), 2),
                         json_array_get (json_array_get (new, at), 2)))
            return false;
    return cluster_number (cluster_health (after), "unavailable") == 0;
}

//  A partition that moves to a member that has already been asked would be missing, so that is read again.
int
cluster_rows_read (cluster_rows_t *self, tool_t *tool, stats_table_id_t which)
{
    *self = (cluster_rows_t) { .count = 0 };
    if (!stats_table_has_cursor (which))
        return s_read_members (self, tool, which);
    for (unsigned attempt = 0; attempt < S_ATTEMPTS; attempt++) {
        int code = EXIT_DONE;
        poll (NULL, 0, attempt ? S_PAUSE_MS : 0);
        cluster_rows_clear (self);
        json_auto_t *before = cluster_read (tool, &code);
        code = before ? s_read_members (self, tool, which) : code;
        if (code != EXIT_DONE)
            return code;
        json_auto_t *after = cluster_read (tool, &code);
        if (!after || s_has_same_primaries (before, after))
            return after ? EXIT_DONE : EXIT_PARTLY;
    }
    tool_warn (tool,
               "the list may be incomplete, because partitions are moving or unavailable; see zgrid check");
    return EXIT_PARTLY;
}
