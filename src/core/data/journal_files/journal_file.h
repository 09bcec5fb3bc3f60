//  journal_file: heads of the files in a storage folder, and the two small ones: `folder`, and the registers
//  that hold the view. Blocks of logs and snapshots: journal_block.h. doc/dev/formats.md has the tables.
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOURNAL_FILE_H_INCLUDED
#define JOURNAL_FILE_H_INCLUDED

#include "base/buf.h"

#define JOURNAL_VERSION 9 // The newest; older ones are read, later ones refused
#define JOURNAL_VERSION_MEMBER 3 // Of all other files of a cluster member
#define JOURNAL_VERSION_ALONE 1 // What a node alone writes: it needs nothing newer
#define JOURNAL_HEAD 64   // Bytes

//  The lowest version that the file `folder` may have at a format level. It keeps out the releases that do
//  not support that level.
static inline uint16_t
journal_version_of_level (unsigned level)
{
    return (uint16_t) (level + 1);
}

typedef enum {
    JOURNAL_FOLDER = 1, // The folder's identity
    JOURNAL_REGISTER,   // The view
    JOURNAL_LOG,
    JOURNAL_PART // A snapshot of one partition
} journal_kind_t;

//  The beginning of each file.
typedef struct {
    journal_kind_t kind;
    uint16_t version;
    uint64_t folder;  // Random id, never 0; all sums are seeded with it
    uint64_t cluster; // 0: not known yet
    uint64_t number;  // Of a log: its position; of the others: larger than that of the file before it
    uint64_t node;    // The process that wrote it; in a cluster its member, whose id stays
    uint64_t wall;    // Unix time in milliseconds
} journal_head_t;

typedef enum {
    JOURNAL_SOUND,
    JOURNAL_FOREIGN, // Not a file of zgrid, or of another kind
    JOURNAL_LATER,   // Of a later version, which is set in the head
    JOURNAL_DAMAGED  // Incomplete, or a sum is wrong
} journal_state_t;

void
    journal_head_encode (const journal_head_t *self, uint8_t out[JOURNAL_HEAD]);
journal_state_t
    journal_head_decode (journal_head_t *self, journal_kind_t kind, bytes_t file);

//  ------------------------------------------------------------------------------------------------
//  `folder`

#define JOURNAL_MACHINE 16
#define JOURNAL_FOLDER_SIZE (JOURNAL_HEAD + 40)

typedef struct {
    journal_head_t head;
    uint64_t starts;                  // Number of processes that have used it
    uint64_t inode;                   // Of this file: a copy of the folder has another one,
    uint8_t machine[JOURNAL_MACHINE]; // or is on another machine
} journal_folder_t;

void
    journal_folder_encode (const journal_folder_t *self, uint8_t out[JOURNAL_FOLDER_SIZE]);
journal_state_t
    journal_folder_decode (journal_folder_t *self, bytes_t file);

//  ------------------------------------------------------------------------------------------------
//  `register.0` and `register.1`: the one with the larger number counts, and the other is overwritten

typedef struct {
    journal_head_t head;
    uint64_t promised[2], accepted[2]; // Ballots: counter and node; 0 for a node alone
    uint64_t accepted_version;         // From version 2 on, as the next one (cluster_vote_t)
    bool voted, committed;
    bytes_t view; // view_encode
} journal_register_t;

void
    journal_register_encode (const journal_register_t *self, buf_t *out);
//  The view refers to the file's bytes.
journal_state_t
    journal_register_decode (journal_register_t *self, bytes_t file);

#endif
