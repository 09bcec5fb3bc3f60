//  log_fn: lets actors write to the node's log without knowing the node.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOG_FN_H_INCLUDED
#define LOG_FN_H_INCLUDED

typedef enum { LOG_FN_ERROR, LOG_FN_WARNING, LOG_FN_INFO } log_fn_level_t;

//  Writes a line: an event, and pairs of names and values, ended by NULL. Called on the actor's thread.
typedef struct {
    void (*line) (void *arg, log_fn_level_t level, const char *event, const char *const *pairs);
    void *arg;
} log_fn_t;

#endif
