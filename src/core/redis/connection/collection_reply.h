//  collection_reply: sends the commands of collections as QUERY and UPDATE, and turns their results into
//  RESP.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COLLECTION_REPLY_H_INCLUDED
#define COLLECTION_REPLY_H_INCLUDED

#include "data/collections/collection.h"
#include "redis_request.h"

//  Makes the record for a command on a key of the selected database. Its value is kept in `words`.
grid_request_t
collection_record (const redis_request_t *request, collection_command_id_t command, bytes_t key,
                   const bytes_t *args, uint32_t count, buf_t *words);
//  Checks that a reply has a result. False: the error was sent.
bool
collection_has_result (redis_request_t *request, const reply_t *reply);
//  Writes the next MessagePack value of a result.
void
collection_write_next (resp_writer_t writer, mp_reader_t *result);
//  Writes a whole result.
void
collection_write (resp_writer_t writer, value_t result, collection_shape_t shape);

//  True if a primary can return a part of a string. Otherwise the gateway has to fetch all of it.
bool
collection_can_query_strings (const redis_request_t *request);

//  cmd_collection.c: runs a command with the request's key and arguments, and replies with its result.
void
collection_send (redis_request_t *request, collection_command_id_t command);

#endif
