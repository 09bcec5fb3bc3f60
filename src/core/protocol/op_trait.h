//  op_trait: what an operation may do. Each line of op.def lists its traits, and code that treats several
//  operations alike calls op_has_trait. An operation without traits runs only as a separate request.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OP_TRAIT_H_INCLUDED
#define OP_TRAIT_H_INCLUDED

typedef enum {
    //  What it works on. An operation has at most one of these.
    TRAIT_ENTRY = 1 << 0,   // Only its key's entry, so it can also run in EXEC, a script or a Redis pipeline
    TRAIT_GUARD = 1 << 1,   // It is a record of EXEC that decides whether the other records may run
    TRAIT_STEP = 1 << 2,    // It is a record of EXEC that concerns the commit, and no entry
    TRAIT_LOCK = 1 << 3,    // The lock that its key names
    TRAIT_ARCHIVE = 1 << 4, // The whole partition that its key belongs to
    TRAIT_RECORDS = 1 << 5, // The conditions and records in its value

    //  What it does with an entry
    TRAIT_STRING = 1 << 6,      // It rejects a collection with WRONGTYPE, whatever its options are
    TRAIT_COLLECTION = 1 << 7,  // Its value is a command on a collection, which has its own access bits
    TRAIT_SHOWS = 1 << 8,       // Its reply can contain the entry's whole value
    TRAIT_STORES = 1 << 9,      // It stores a string of about its value's size, and may create the entry
    TRAIT_INCREMENTS = 1 << 10, // It adds to a number, which can fail because of the present value
    TRAIT_EXPIRES = 1 << 11,    // Its value is a TTL or an expiry time
    TRAIT_DELETES = 1 << 12,    // It only removes entries, so a full disk does not prevent it
    TRAIT_EMPTIES = 1 << 13,    // It can remove or replace a collection that blocked clients wait for
    TRAIT_COPIES = 1 << 14,     // Its value is a second key, to which it copies the entry

    //  Owners and waiting
    TRAIT_ACQUIRES = 1 << 15,      // It can make its sender the holder of a lock or the owner of an entry
    TRAIT_ORIGIN = 1 << 16,        // The primary may record who has sent it (origin.h)
    TRAIT_WAITS = 1 << 17,         // It may wait for a change of its key, so it is sent alone
    TRAIT_PASSES_LOCKS = 1 << 18,  // It uses no data, so a transaction's lock does not delay it
    TRAIT_PASSES_CLAIMS = 1 << 19, // A transaction's claim does not delay it

    //  Who sends it
    TRAIT_OPERATOR = 1 << 20, // It is documented for operators
    TRAIT_INTERNAL = 1 << 21, // Only members send it
    TRAIT_AUDITED = 1 << 22,  // It is written to the audit log

    //  What its session keeps
    TRAIT_POPS = 1 << 23 // It runs other operations, so its reply can hold the only copy of a popped element
} op_trait_t;

#define TRAITS_IN_EXEC (TRAIT_ENTRY | TRAIT_GUARD | TRAIT_STEP)

#endif
