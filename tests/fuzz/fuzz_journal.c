//  fuzz_journal: files of a storage folder are sound or refused, and whatever a sound record holds, a storage
//  that reads it stays in order. The input is read as each kind of file, as a log, and as records.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>

#include "fuzz.h"
#include "data/journal_files/journal_reader.h"
#include "data/journal_files/journal_table.h"
#include "lib/inspect.h"

static void
s_count (void *arg, const journal_block_t *block, bytes_t records)
{
    size_t *bytes = arg;
    *bytes += JOURNAL_BLOCK + records.size;
    assert (block->size == JOURNAL_BLOCK + records.size);
}

static void
s_read_file (bytes_t file)
{
    journal_head_t head;
    journal_folder_t folder;
    journal_register_t kept;
    size_t bytes = 0;
    if (journal_head_decode (&head, JOURNAL_LOG, file) == JOURNAL_SOUND)
        assert (head.version >= 1 && head.version <= JOURNAL_VERSION);
    journal_folder_decode (&folder, file);
    if (journal_register_decode (&kept, file) == JOURNAL_SOUND)
        assert (kept.view.size < file.size);
    journal_reader_t reader = { .folder = 1, .each = s_count, .arg = &bytes };
    size_t end = journal_reader_file (&reader, 0, file);
    assert (end <= file.size && bytes <= file.size);
}

//  Sums keep malformed records away from storages; what has a sum by chance must do no harm.
static void
s_read_records (bytes_t records)
{
    storage_config_t config = {
        .actors = 1, .partitions = 1, .maps_max = 8, .key_max = 65536, .value_max = 1 << 20, .batch_max = 16
    };
    //  Without a limit, a corrupt number of entries would reserve a table that takes seconds to verify.
    config.memory_limit = 8u << 20;
    storage_t *storage = storage_new (&config, NULL);
    journal_table_t table;
    journal_record_t record;
    restore_clock_t clock = { 1000, (uint64_t) -1000 };
    bool begun = journal_table_begin (&table, 1);
    assert (storage && begun);
    journal_table_note (&table, 64, records);
    storage_return (storage, (timestamps_t) { 1000, UINT64_C (1700000000000) }, UINT64_C (1699999999000));
    for (int count = 0; count < 64 && journal_record_next (&record, &records); count++) {
        record.partition &= 1; // 1: its entries of maps in ap mode
        storage_restore (storage, &record, &clock);
    }
    storage_restored (storage);
    storage_verify (storage);
    storage_destroy (&storage);
    journal_table_end (&table);
}

int
LLVMFuzzerTestOneInput (const uint8_t *data, size_t size)
{
    s_read_file (bytes_of (data, size));
    s_read_records (bytes_of (data, size));
    return 0;
}
