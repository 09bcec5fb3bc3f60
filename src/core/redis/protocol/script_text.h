//  script_text: the texts of scripts that clients have sent, by their SHA-1.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SCRIPT_TEXT_H_INCLUDED
#define SCRIPT_TEXT_H_INCLUDED

#include "base/buf.h"
#include "base/sha1.h"

#define SCRIPT_ID_SIZE 40 // Hexadecimal digits of a SHA-1
//  Of all texts. When there are more, all are forgotten, as by SCRIPT FLUSH
#define SCRIPT_TEXTS_BYTES (16u << 20)

typedef struct {
    char id[SCRIPT_ID_SIZE + 1];
    bool is_confined; // See confinement.h
    uint32_t size;
    uint8_t *data; // NULL: free
} script_text_t;

//  All zero: none. A text has one of the places of a group, which its digest selects.
#define SCRIPT_GROUPS 256
#define SCRIPT_PLACES 8
typedef struct {
    script_text_t texts[SCRIPT_GROUPS][SCRIPT_PLACES];
    uint8_t next[SCRIPT_GROUPS]; // The place that is replaced next
    const script_text_t *by_text[SCRIPT_GROUPS]; // By a cheap hash of the text. It may have been replaced
    uint64_t count, bytes;
} script_texts_t;

//  The SHA-1 as text.
void
    script_id (bytes_t text, char id[SCRIPT_ID_SIZE + 1]);

//  What the interpreter gets: the text without its first line if that is "#!lua flags=…". Line ends are
//  kept, for the numbers of lines. reads: it has the flag no-writes. False: the line is wrong, and `why`
//  has the error.
bool
    script_body (bytes_t text, bytes_t *body, bool *reads, buf_t *why);

//  Keeps a copy of the text. Without memory, or if it is too long, it is not kept.
void
    script_texts_add (script_texts_t *self, bytes_t text, const char *id);
//  False: unknown. id: in small or capital letters; `small` gets it in small ones. The text is valid until
//  the next call of a function that changes self.
bool
    script_texts_find (const script_texts_t *self, bytes_t id, bytes_t *text, char small[SCRIPT_ID_SIZE + 1]);
//  Finds the ID of a text that was added recently, which saves EVAL from computing its SHA-1.
bool
    script_texts_recognize (const script_texts_t *self, bytes_t text, char id[SCRIPT_ID_SIZE + 1]);
bool
    script_texts_is_confined (const script_texts_t *self, const char *id);
void
    script_texts_clear (script_texts_t *self);

#endif
