//  celery_results: makes sure that a Celery client hears of a task's result.
//
//  A worker stores the result under a key, and then publishes it on a channel with the same name. The client
//  subscribes and reads the key on another connection, without waiting for the reply to SUBSCRIBE. In a
//  cluster, the task can finish after that read but before the worker's member knows of the subscription,
//  and the client then waits forever. No ordering of commands prevents this, because the client's two
//  connections may reach different members. So the gateway reads the key once the subscription is in effect,
//  and delivers a stored result as a message. Celery tolerates receiving a result twice.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CELERY_RESULTS_H_INCLUDED
#define CELERY_RESULTS_H_INCLUDED

#include "redis/connection/redis_request.h"

//  Completes a SUBSCRIBE whose confirmations have been written, and whose arguments have been kept.
void
celery_results_deliver (redis_request_t *request);

#endif
