//  journal_load: see journal_load.h.
//  SPDX-License-Identifier: MPL-2.0
#include "journal_load.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/mem.h"
#include "data/old_formats/old_view.h"
#include "journal_crew.h"
#include "journal_newest.h"
#include "journal_sound.h"
#include "base/text/text.h"
#include "storage/limits/metadata_memory.h"

#define S_PIECE (2u << 20)        // Bytes that are read at once
#define S_LARGE (32u << 20)       // Of larger snapshots and blocks there is one in memory at a time,
#define S_LARGE_PART 64           // and of those above this part of the memory limit
#define S_CONVERTING "converting" // This file keeps `is_inheriting` across a crash

//  ------------------------------------------------------------------------------------------------
//  The view

//  Members convert an old view to the oldest supported level, because one of them may have stored that level
//  already, and the level must never fall. A standalone node has nobody to agree with.
static view_t *
s_decode_view (bytes_t stored, bool alone)
{
    const char *reason;
    if (old_view_level (stored) >= VIEW_LEVEL_OLDEST)
        return view_decode (stored, &reason);
    buf_t converted = BUF_INIT;
    view_t *view = old_view_convert (stored, &converted) ? view_decode (buf_bytes (&converted), &reason)
                                                         : NULL;
    buf_clear (&converted);
    if (view && alone)
        view_raise_level (view, VIEW_LEVEL);
    return view;
}

static void
s_read_vote (journal_load_t *self, const journal_register_t *kept)
{
    cluster_vote_t *vote = &self->vote;
    memcpy (vote->promised, kept->promised, sizeof vote->promised);
    memcpy (vote->accepted, kept->accepted, sizeof vote->accepted);
    vote->accepted_version = kept->accepted_version;
    vote->voted = kept->voted;
    vote->committed = kept->committed;
    vote->adopted = self->folder.copied;
    vote->view = self->view;
    self->member = kept->head.version > JOURNAL_VERSION_ALONE;
    if (self->member)
        self->state.node = kept->head.node;
}

//  A register that cannot be read may be the newer one, so the other one must not be used instead.
static bool
s_read_view (journal_load_t *self, bool syncs, buf_t *why)
{
    for (unsigned at = 0; at < 2; at++) {
        buf_t file = BUF_INIT;
        journal_register_t kept;
        const char *name = journal_register_name (at);
        bool read = (!syncs || folder_uncache (&self->folder, name))
                    && folder_read (&self->folder, name, &file);
        if (!read && errno != ENOENT) {
            folder_fail (&self->folder, "read", name, why);
            buf_clear (&file);
            return false;
        }
        if (read && journal_register_decode (&kept, buf_bytes (&file)) == JOURNAL_SOUND
            && kept.head.folder == self->folder.self.head.folder
            && kept.head.number > self->register_number) {
            self->register_number = kept.head.number;
            bool alone = kept.head.version == JOURNAL_VERSION_ALONE;
            view_t *view = alone || kept.committed ? s_decode_view (kept.view, alone) : NULL;
            if (view) {
                view_destroy (&self->view);
                self->view = view;
                self->stored_level = old_view_level (kept.view);
                s_read_vote (self, &kept);
            }
        }
        buf_clear (&file);
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  The log

typedef struct {
    journal_state_at_start_t *state;
    bool complete; // There was memory for all of them
} s_listing_t;

static void
s_see_file (void *arg, const char *name)
{
    s_listing_t *listing = arg;
    journal_state_at_start_t *state = listing->state;
    char *end, own[JOURNAL_NAME];
    uint64_t position = strtoull (name + 4, &end, 16);
    journal_log_name (own, position);
    if (strcmp (own, name) != 0)
        return;
    if (mem_reserve (&state->files, &state->files_room, state->files_count, sizeof *state->files))
        state->files[state->files_count++] = (journal_span_t) { .position = position };
    else
        listing->complete = false;
}

static int
s_by_position (const void *a, const void *b)
{
    uint64_t left = ((const journal_span_t *) a)->position, right = ((const journal_span_t *) b)->position;
    return left < right ? -1 : left > right;
}

static bool
s_list_log (journal_load_t *self, buf_t *why)
{
    journal_state_at_start_t *state = &self->state;
    s_listing_t listing = { state, true };
    char name[JOURNAL_NAME];
    if (!folder_list (&self->folder, "log-", s_see_file, &listing))
        return folder_fail (&self->folder, "list", NULL, why);
    if (!listing.complete)
        return text_fail (why, "out of memory");
    if (state->files_count == 0)
        return true;
    qsort (state->files, state->files_count, sizeof *state->files, s_by_position);
    for (uint32_t at = 0; at < state->files_count; at++) {
        journal_span_t *span = &state->files[at];
        journal_log_name (name, span->position);
        if (!folder_size (&self->folder, name, &span->size))
            return folder_fail (&self->folder, "read", name, why);
        span->bytes = span->size;
    }
    if (state->files[state->files_count - 1].size == 0) { // A process ended while it created this file
        if (!folder_remove (&self->folder, name))
            return folder_fail (&self->folder, "delete", name, why);
        if (--state->files_count == 0)
            return true;
        journal_log_name (name, state->files[state->files_count - 1].position);
    }
    //  Only the newest file can have had a failed sync, because nothing is written after one
    return folder_uncache (&self->folder, name) || folder_fail (&self->folder, "sync", name, why);
}

//  Reads files of the log in order.
typedef struct {
    journal_load_t *load;
    journal_reader_t reader;
    //  In the first round
    buf_t buffer;
    uint64_t table_at; // Position of the block with the table
    bool has_table;
    uint64_t first_block, head_wall; // Position of the first block of the file being read; its header's time
    uint64_t wall_offset; // The wall clock minus the directory's clock, by the newest file that has both
    //  In the second round
    const journal_load_config_t *config;
    journal_crew_t *crew;
    uint32_t actors;
    uint64_t clock; // The folder's clock now
    uint64_t read;  // Bytes of snapshots and log
} s_round_t;

static void
s_begin_round (s_round_t *self)
{
    self->reader.folder = self->load->folder.self.head.folder;
    self->reader.arg = self;
}

//  The buffer for the next part of a file.
static buf_t *
s_buffer (s_round_t *self)
{
    return self->crew ? journal_crew_buffer (self->crew) : &self->buffer;
}

static void
s_buffer_read (s_round_t *self, size_t bytes)
{
    self->read += bytes;
    if (self->crew)
        journal_crew_go (self->crew, self->read);
}

//  Frees the buffers of earlier reads before a large one.
static void
s_make_room (s_round_t *self, uint64_t size)
{
    uint64_t limit = self->crew ? self->config->memory : 0;
    if (self->crew && size > S_PIECE && (size > S_LARGE || (limit && size > limit / S_LARGE_PART)))
        journal_crew_empty (self->crew);
}

//  Finds how many bytes after the last intact block have to be searched for further blocks. Usually none:
//  the rest of the file is unused, and reading it all at once would take up to 64 MiB. False: see errno.
static bool
s_measure_rest (s_round_t *self, int file, const journal_span_t *span, size_t from, size_t *size)
{
    uint64_t end = from;
    for (uint64_t offset = from; offset < span->size; offset += S_PIECE - JOURNAL_BLOCK) {
        if (!folder_read_part (file, offset, S_PIECE, s_buffer (self)))
            return false;
        uint64_t reach = journal_reader_reach (span->position + offset, buf_bytes (s_buffer (self)));
        end = reach && offset + reach > end ? offset + reach : end;
    }
    end = end < span->size ? end : span->size;
    *size = end > from ? end - from : 0;
    return true;
}

//  Reads its blocks, a few MiB at a time: that stays in the processor's cache. False: see errno.
static bool
s_read_blocks (s_round_t *self, int file, const journal_span_t *span)
{
    size_t at = JOURNAL_HEAD, most = S_PIECE;
    while (most && at < span->size) {
        s_make_room (self, most);
        if (!folder_read_part (file, at, most, s_buffer (self)))
            return false;
        bytes_t bytes = buf_bytes (s_buffer (self));
        size_t next = journal_reader_run (&self->reader, span->position, at, bytes);
        size_t size = next > at ? 0 : journal_block_size (span->position + at, bytes);
        if (next > at)
            s_buffer_read (self, next - at);
        //  Else it is a large block, the log's end, or damage
        most = next > at ? S_PIECE : size > most && size <= span->size - at ? size : 0;
        at = next;
    }
    size_t left;
    if (!s_measure_rest (self, file, span, at, &left) || !folder_read_part (file, at, left, s_buffer (self)))
        return false;
    self->load->last_size = journal_reader_rest (&self->reader, span->position, at,
                                                 buf_bytes (s_buffer (self)));
    s_buffer_read (self, left);
    return true;
}

static bool
s_later (const folder_t *folder, const journal_head_t *head, buf_t *why)
{
    return text_fail (why, "%s was written by a later release (format %u; this one reads up to %u)",
                      folder->path, head->version, JOURNAL_VERSION);
}

static bool
s_read_head (s_round_t *self, int file, const journal_span_t *span, const char *name, buf_t *why)
{
    const folder_t *folder = &self->load->folder;
    journal_head_t head;
    if (!folder_read_part (file, 0, JOURNAL_HEAD, s_buffer (self)))
        return folder_fail (folder, "read", name, why);
    journal_state_t state = journal_head_decode (&head, JOURNAL_LOG, buf_bytes (s_buffer (self)));
    if (state == JOURNAL_LATER)
        return s_later (folder, &head, why);
    if (state == JOURNAL_SOUND && (head.folder != folder->self.head.folder || head.number != span->position))
        return text_fail (why, "%s/%s belongs to another data directory or was renamed", folder->path, name);
    self->first_block = span->position + JOURNAL_HEAD;
    self->head_wall = state == JOURNAL_SOUND ? head.wall : 0;
    return true;
}

static bool
s_read_file (s_round_t *self, const journal_span_t *span, buf_t *why)
{
    const folder_t *folder = &self->load->folder;
    char name[JOURNAL_NAME];
    journal_log_name (name, span->position);
    int file = folder_begin_reading (folder, name);
    if (file < 0)
        return folder_fail (folder, "read", name, why);
    bool read = s_read_head (self, file, span, name, why)
                && (s_read_blocks (self, file, span) || folder_fail (folder, "read", name, why));
    close (file);
    return read;
}

static void
s_note (void *arg, const journal_block_t *block, bytes_t records)
{
    s_round_t *self = arg;
    if (block->position == self->first_block && self->head_wall)
        self->wall_offset = self->head_wall - block->clock;
    if (block->position == self->table_at) {
        self->has_table = true;
        journal_table_stated (&self->load->state.table, block->position);
    }
    journal_table_note (&self->load->state.table, block->position, records);
}

//  Each file begins with the table as it was then, so the last one says what is needed. If that block is
//  missing, the others are read too.
static bool
s_read_table (journal_load_t *self, journal_reader_t *reader, buf_t *why)
{
    journal_state_at_start_t *state = &self->state;
    uint32_t partitions = state->table.partitions, count = state->files_count;
    s_round_t round = { .load = self, .reader = { .each = s_note } };
    bool read = true;
    s_begin_round (&round);
    if (count) {
        round.table_at = state->files[count - 1].position + JOURNAL_HEAD;
        read = s_read_file (&round, &state->files[count - 1], why);
    }
    if (read && count && !round.has_table) {
        round.reader = (journal_reader_t) { .each = s_note };
        s_begin_round (&round);
        journal_table_end (&state->table);
        read = journal_table_begin (&state->table, partitions) || text_fail (why, "out of memory");
        for (uint32_t at = 0; read && at < count; at++)
            read = s_read_file (&round, &state->files[at], why);
    }
    buf_clear (&round.buffer);
    *reader = round.reader;
    self->left = reader->clock ? reader->clock + round.wall_offset : 0;
    return read;
}

//  A snapshot that does not exist has size 0, and is reported as damage when it is read.
static bool
s_measure_snapshots (journal_load_t *self, buf_t *why)
{
    journal_state_at_start_t *state = &self->state;
    char name[JOURNAL_NAME];
    state->sizes = mem_alloc_zero (state->table.partitions, sizeof *state->sizes);
    if (!state->sizes)
        return text_fail (why, "out of memory");
    for (uint32_t at = 0; at < state->table.partitions; at++) {
        journal_part_name (name, at, state->table.places[at].snapshot);
        if (state->table.places[at].snapshot && !folder_size (&self->folder, name, &state->sizes[at])
            && errno != ENOENT)
            return folder_fail (&self->folder, "read", name, why);
    }
    return true;
}

//  The log is begun before a view is kept.
static void
s_check_log (journal_load_t *self)
{
    if (self->view && self->state.files_count == 0)
        journal_damage_no_log (&self->damage);
}

//  A file has the size that was reserved, or ends with its last block. The mark behind that may be torn.
static bool
s_was_cut (const journal_load_t *self, const journal_span_t *last)
{
    return last->size % JOURNAL_PAGE && last->size != self->last_size
           && last->size != self->last_size + JOURNAL_BLOCK;
}

//  Finds what is missing of the log, although it was on disk.
static void
s_check_damage (journal_load_t *self, const journal_reader_t *reader)
{
    const journal_state_at_start_t *state = &self->state;
    if (state->files_count == 0)
        return;
    const journal_span_t *last = &state->files[state->files_count - 1];
    uint64_t needed = journal_table_needed (&state->table);
    if (reader->damages)
        journal_damage_log (&self->damage, reader->damaged, reader->damaged_end);
    if (needed < state->files[0].position)
        journal_damage_log (&self->damage, needed, state->files[0].position);
    if (s_was_cut (self, last))
        journal_damage_log (&self->damage, last->position + self->last_size, last->position + last->size);
}

static bool
s_has_other_replicas (const journal_load_t *self)
{
    return self->member && view_copies (self->view) > 1;
}

//  With other replicas, the comparison of logs finds a missing segment instead (replication 14).
static bool
s_check_newest (journal_load_t *self, const journal_load_config_t *config, buf_t *why)
{
    const journal_state_at_start_t *state = &self->state;
    uint64_t newest = journal_newest_read (&self->folder);
    char name[JOURNAL_NAME];
    if (state->files_count == 0 || newest <= state->files[state->files_count - 1].position)
        return true;
    if (config->accept_loss || s_has_other_replicas (self))
        return journal_newest_forget (&self->folder) || folder_fail (&self->folder, "write to", NULL, why);
    journal_log_name (name, newest);
    return text_fail (why,
                      "%s/%s is missing: restore the data directory from a copy, or start once with "
                      "--accept-data-loss to continue without its writes",
                      self->folder.path, name);
}

//  Durability 14: a member fetches from others what is damaged. Where there are none, an operator decides.
static bool
s_judge_damage (journal_load_t *self, const journal_load_config_t *config, buf_t *why)
{
    const buf_t *found = &self->damage.found;
    if (found->failed)
        return text_fail (why, "out of memory");
    if (found->size && !config->accept_loss && !s_has_other_replicas (self))
        return text_fail (
            why,
            "%.*s: restore the data directory from a copy, or start once with --accept-data-loss "
            "to continue without the lost data",
            (int) found->size, (const char *) found->data);
    if (self->member)
        journal_damage_mark (&self->damage, config->accept_loss, &self->sound_to);
    return true;
}

static uint64_t
s_assumed_time (const journal_load_config_t *config)
{
    return config->now.wall - (uint64_t) config->skew;
}

//  Durability 24: the clock of a returning member's directory stands still until the voters confirm the time.
//  An inherited directory has recorded its own machine's time instead of theirs.
static void
s_set_clock (journal_load_t *self, const journal_load_config_t *config, uint64_t stopped_at)
{
    directory_clock_t *clock = &self->state.clock;
    *clock = (directory_clock_t) { .stopped_at = stopped_at,
                                   .last_write = self->left,
                                   .trusts_cluster = self->member && self->view->voters_count >= 3
                                                     && !self->is_inheriting };
    self->state.time = config->time;
    if (!self->member || !stopped_at || !config->time)
        directory_clock_resume (clock, config->now.now, config->now.wall, config->now.wall);
}

view_t *
journal_load_peek (const char *path, uint64_t *node, bool *is_converted)
{
    journal_load_t load = { .folder = { .folder = -1, .lock = -1 } };
    buf_t why = BUF_INIT;
    bool read = folder_peek (&load.folder, path, &why) && s_read_view (&load, false, &why);
    view_t *view = read && load.member ? view_copy (load.view) : NULL;
    *node = load.state.node;
    *is_converted = load.stored_level < VIEW_LEVEL_OLDEST;
    buf_clear (&why);
    journal_load_end (&load);
    return view;
}

bool
journal_load_open (journal_load_t *self, const journal_load_config_t *config, buf_t *why)
{
    journal_state_at_start_t *state = &self->state;
    *self = (journal_load_t) { .folder = { .folder = -1, .lock = -1 } };
    if (!folder_open (&self->folder, config->path, config->adopt, why))
        return false;
    state->folder = &self->folder;
    state->node = config->node;
    state->version = config->member ? JOURNAL_VERSION_MEMBER : JOURNAL_VERSION_ALONE;
    if (!journal_table_begin (&state->table, JOURNAL_PLACES * config->partitions)
        || !journal_damage_begin (&self->damage, state))
        return text_fail (why, "out of memory");
    if (!s_list_log (self, why) || !s_read_view (self, true, why))
        return false;
    if (self->view && self->view->partitions != config->partitions)
        return text_fail (why,
                          "%s has %u partitions, but cluster.partitions is %u; the number cannot be changed",
                          self->folder.path, self->view->partitions, config->partitions);
    if (self->member && !config->member)
        return text_fail (why, "%s belongs to a cluster member, but node.peer is not set", self->folder.path);
    journal_reader_t reader;
    if (!s_check_newest (self, config, why) || !s_read_table (self, &reader, why)
        || !s_measure_snapshots (self, why))
        return false;
    s_check_log (self);
    //  The view is on disk before anything is stored
    if (!self->view && (state->table.numbers || journal_table_needed (&state->table) != JOURNAL_NONE))
        return text_fail (why, "%s/register.0 and register.1 are damaged or missing", self->folder.path);
    self->finished = state->files_count && state->files[state->files_count - 1].size == self->last_size;
    state->end = reader.end;
    state->has_view = self->view != NULL;
    state->cluster = self->view ? self->view->cluster : 0;
    if (self->member && !journal_sound_read (&self->folder, config->partitions, self->left, &self->sound_to))
        return folder_fail (&self->folder, "read", "unsynced", why);
    uint64_t size;
    self->is_inheriting = self->view
                          && (old_view_predates_agreed_limits (self->stored_level)
                              || folder_size (&self->folder, S_CONVERTING, &size));
    s_set_clock (self, config, reader.clock);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Into the storages

static void
s_restore (s_round_t *self, const journal_record_t *record, uint64_t clock)
{
    const timestamps_t *now = &self->config->now;
    restore_clock_t clocks = { now->now, now->now - (self->clock - clock) };
    uint32_t partition = record->partition % self->config->partitions;
    journal_crew_add (self->crew, partition % self->actors, record, &clocks);
}

static void
s_apply (void *arg, const journal_block_t *block, bytes_t records)
{
    s_round_t *self = arg;
    const journal_table_t *table = &self->load->state.table;
    journal_record_t record;
    while (journal_record_next (&record, &records))
        if (journal_table_wants (table, block->position, &record))
            s_restore (self, &record, block->clock);
}

//  False: incomplete, damaged, or of another folder. sound: bytes at its beginning that are not.
static bool
s_apply_part (s_round_t *self, uint32_t partition, uint64_t number, bytes_t file, size_t *sound)
{
    uint64_t folder = self->load->folder.self.head.folder;
    journal_head_t head;
    journal_block_t block;
    journal_record_t record = { .what = 0 };
    bytes_t records;
    if (journal_head_decode (&head, JOURNAL_PART, file) != JOURNAL_SOUND || head.number != number
        || head.folder != folder)
        return false;
    for (*sound = JOURNAL_HEAD;
         record.what != JOURNAL_WHOLE
         && journal_block_decode (&block, folder, number << JOURNAL_SHIFT | *sound,
                                  bytes_of (file.data + *sound, file.size - *sound), &records);
         *sound += block.size)
        while (journal_record_next (&record, &records))
            if (record.partition == partition)
                s_restore (self, &record, block.clock);
    return record.what == JOURNAL_WHOLE;
}

//  Many files make one load, so that all storages have something to do.
static bool
s_read_part (s_round_t *self, uint32_t partition, uint64_t number, buf_t *why)
{
    journal_load_t *load = self->load;
    buf_t *files = journal_crew_buffer (self->crew);
    char name[JOURNAL_NAME];
    journal_part_name (name, partition, number);
    uint64_t size = load->state.sizes[partition];
    if (files->size && files->room - files->size <= size) {
        s_buffer_read (self, 0);
        files = journal_crew_buffer (self->crew);
    }
    if (files->size == 0)
        s_make_room (self, size);
    if (files->size == 0)
        buf_reserve (files, size < S_PIECE ? S_PIECE : size + 1);
    size_t begin = files->size;
    bool there = folder_read (&load->folder, name, files);
    if (!there && errno != ENOENT)
        return folder_fail (&load->folder, "read", name, why);
    self->read += files->size - begin;
    bytes_t file = bytes_of (files->data + begin, files->size - begin);
    size_t sound = 0;
    journal_head_t head;
    if (there && journal_head_decode (&head, JOURNAL_PART, file) == JOURNAL_LATER)
        return s_later (&load->folder, &head, why);
    if (!there || !s_apply_part (self, partition, number, file, &sound))
        journal_damage_part (&load->damage, partition, there, sound);
    return true;
}

static bool
s_read_parts (s_round_t *self, buf_t *why)
{
    const journal_table_t *table = &self->load->state.table;
    bool read = true;
    for (uint32_t at = 0; read && at < table->partitions; at++)
        if (table->places[at].snapshot)
            read = s_read_part (self, at, table->places[at].snapshot, why);
    s_buffer_read (self, 0);
    return read;
}

//  What no partition needs may not have been deleted yet.
static uint32_t
s_first_needed (const journal_state_at_start_t *state)
{
    uint64_t needed = journal_table_needed (&state->table);
    uint32_t at = 0;
    while (at + 1 < state->files_count && state->files[at].position + state->files[at].size <= needed)
        at++;
    return at;
}

static bool
s_read_log (s_round_t *self, buf_t *why)
{
    journal_state_at_start_t *state = &self->load->state;
    bool read = true;
    for (uint32_t at = s_first_needed (state); read && at < state->files_count; at++)
        read = s_read_file (self, &state->files[at], why);
    return read;
}

//  Bytes of snapshots and log that will be read.
static uint64_t
s_total (const journal_load_t *self)
{
    const journal_state_at_start_t *state = &self->state;
    uint64_t total = 0;
    for (uint32_t at = 0; at < state->table.partitions; at++)
        total += state->sizes[at];
    for (uint32_t at = s_first_needed (state); at < state->files_count; at++)
        total += at + 1 < state->files_count ? state->files[at].size : self->last_size;
    return total;
}

bool
journal_load_read (journal_load_t *self, const journal_load_config_t *config, storage_t *const *storages,
                   uint32_t actors, buf_t *why)
{
    directory_clock_t assumed = self->state.clock;
    directory_clock_resume (&assumed, config->now.now, config->now.wall, s_assumed_time (config));
    s_round_t round = { .load = self,
                        .reader = { .each = s_apply },
                        .config = config,
                        .crew = journal_crew_new (storages, actors, s_total (self)),
                        .actors = actors,
                        .clock = directory_clock_read (&assumed, config->now.now) };
    if (!round.crew)
        return text_fail (why, "out of memory");
    uint64_t wall = s_assumed_time (config) > self->left ? s_assumed_time (config) : self->left;
    for (uint32_t actor = 0; actor < actors; actor++)
        storage_return (storages[actor], (timestamps_t) { config->now.now, wall }, self->left);
    s_begin_round (&round);
    bool read = s_read_parts (&round, why) && s_read_log (&round, why);
    bool restored = journal_crew_done (round.crew);
    journal_crew_destroy (&round.crew);
    if (!read)
        return false;
    s_check_damage (self, &round.reader);
    if (!s_judge_damage (self, config, why))
        return false;
    for (uint32_t actor = 0; actor < actors; actor++)
        restored = storage_restored (storages[actor]) && restored;
    if (!restored && (config->member || !config->accept_loss))
        return text_fail (why, "cannot load %s: out of memory, or it was written by a later release",
                          self->folder.path);
    for (uint32_t actor = 0; actor < actors; actor++)
        if (!config->member && (!restored || self->damage.found.size))
            storage_accept_loss (storages[actor]);
    for (uint32_t actor = 0; self->is_inheriting && actor < actors; actor++)
        self->has_new_allowances |= metadata_grant_allowances (storages[actor]);
    if (!journal_sound_doubts (buf_bytes (&self->sound_to)))
        buf_reset (&self->sound_to);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Use

static void
s_remove_part (void *arg, const char *name)
{
    journal_load_t *self = arg;
    if (journal_part_is_void (&self->state.table, name))
        (void) folder_remove (&self->folder, name); // If it stays, it only takes space
}

//  On a full disk this uses the reserve, which the writer creates again if there is room.
static bool
s_record_unsynced (const journal_load_t *self, bool later)
{
    bytes_t sound_to = buf_bytes (&self->sound_to);
    if (journal_sound_write (&self->folder, later, sound_to))
        return true;
    return journal_outcome_of_errno () == JOURNAL_FULL && folder_remove (&self->folder, JOURNAL_RESERVE)
           && journal_sound_write (&self->folder, later, sound_to);
}

//  An old release must not open the directory once it has records that it would misread.
static bool
s_begin_conversion (journal_load_t *self, buf_t *why)
{
    if (!self->view || self->stored_level >= VIEW_LEVEL_OLDEST)
        return true;
    return ((!self->is_inheriting || folder_write (&self->folder, S_CONVERTING, bytes_of (NULL, 0)))
            && folder_raise_version (&self->folder, journal_version_of_level (self->view->level)))
           || folder_fail (&self->folder, "write to", NULL, why);
}

void
journal_load_end_conversion (journal_load_t *self)
{
    //  Only a later start can tell that new allowances have reached the log. If the file stays, that start
    //  tries again.
    if (self->is_inheriting && !self->has_new_allowances)
        (void) folder_remove (&self->folder, S_CONVERTING);
}

bool
journal_load_begin (journal_load_t *self, const journal_load_config_t *config, buf_t *why)
{
    journal_state_at_start_t *state = &self->state;
    char name[JOURNAL_NAME];
    //  First, because the next start no longer finds the damage
    if (config->member && !s_record_unsynced (self, config->later))
        return folder_fail (&self->folder, "write", "unsynced", why);
    for (uint32_t at = 0; at < state->files_count; at++) {
        journal_span_t *span = &state->files[at];
        span->bytes = at + 1 < state->files_count ? span->size : self->last_size;
        journal_log_name (name, span->position);
        if (!folder_cut (&self->folder, name, span->bytes))
            return folder_fail (&self->folder, "sync", name, why);
    }
    if (!journal_damage_accept (&self->damage, why))
        return false;
    if (!folder_list (&self->folder, "part-", s_remove_part, self)) // Unfinished ones
        return folder_fail (&self->folder, "list", NULL, why);
    const folder_use_t use = { state->version, state->node, config->now.wall, self->member };
    return folder_begin (&self->folder, &use, why) && s_begin_conversion (self, why);
}

//  Writes a register: the one that is older.
static bool
s_write_register (journal_load_t *self, journal_register_t *next, uint64_t cluster)
{
    buf_t file = BUF_INIT;
    next->head = (journal_head_t) { .kind = JOURNAL_REGISTER,
                                    .version = self->state.version,
                                    .folder = self->folder.self.head.folder,
                                    .cluster = cluster,
                                    .number = self->register_number + 1,
                                    .node = self->state.node };
    journal_register_encode (next, &file);
    if (file.failed)
        errno = ENOMEM;
    bool kept = !file.failed
                && folder_write (&self->folder, journal_register_name (next->head.number), buf_bytes (&file));
    self->register_number += kept;
    buf_clear (&file);
    return kept;
}

bool
journal_load_vote (journal_load_t *self, const cluster_vote_t *vote, uint64_t cluster)
{
    journal_register_t next = { .promised = { vote->promised[0], vote->promised[1] },
                                .accepted = { vote->accepted[0], vote->accepted[1] },
                                .accepted_version = vote->accepted_version,
                                .voted = vote->voted,
                                .committed = vote->committed,
                                .view = vote->encoded };
    //  This comes first, because an older release would take a view that it cannot read for damage.
    if (!folder_raise_version (&self->folder, journal_version_of_level (vote->level)))
        return false;
    if (!s_write_register (self, &next, cluster) || !s_write_register (self, &next, cluster))
        return false;
    self->state.has_view = true;
    return folder_note_listed (&self->folder, vote->listed);
}

void
journal_load_end (journal_load_t *self)
{
    journal_table_end (&self->state.table);
    mem_free (self->state.files);
    self->state.files = NULL;
    mem_free (self->state.sizes);
    self->state.sizes = NULL;
    buf_clear (&self->sound_to);
    journal_damage_end (&self->damage);
    view_destroy (&self->view);
    folder_close (&self->folder);
}
