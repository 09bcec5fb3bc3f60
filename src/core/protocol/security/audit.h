//  audit: decides which requests are administrative or destructive, and describes them for the log.
//  SPDX-License-Identifier: MPL-2.0
#ifndef AUDIT_H_INCLUDED
#define AUDIT_H_INCLUDED

#include "protocol/wire.h"

#define AUDIT_TEXT_MAX 512
#define AUDIT_ANONYMOUS "(unauthenticated)" // Not a valid user name, so it cannot be mistaken for one
#define AUDIT_SERIES_MS 10000               // Parts of one action are logged once in this time
#define AUDIT_SERIES_MAX 4096

typedef enum {
    AUDIT_WHOLE,     // The request is the whole action
    AUDIT_PARTITION, // The action is one request for each partition
    AUDIT_CHUNK      // The action is any number of requests
} audit_scope_t;

typedef struct {
    char text[AUDIT_TEXT_MAX];
    audit_scope_t scope;
    uint64_t partition;
    bool forwarded; // The request says that it comes from another member
} audit_action_t;

//  The actions that were logged recently. A collision only causes an extra line. Starts as all zeros.
typedef struct {
    struct {
        uint64_t hash, partition, until;
    } slots[AUDIT_SERIES_MAX];
} audit_series_t;

//  Describes a native request with TRAIT_AUDITED. Values and the keys of entries are left out.
void
    audit_describe_request (const request_t *request, audit_action_t *action);

//  Describes a command from its words. Passwords are left out.
void
    audit_describe_words (const bytes_t *words, size_t count, audit_action_t *action);

//  False if the request is a further part of an action that this user at this host has just begun.
bool
    audit_is_new (audit_series_t *self, const audit_action_t *action, const char *user, bytes_t host,
                  uint64_t now);

#endif
