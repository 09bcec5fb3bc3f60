#  SPDX-License-Identifier: MPL-2.0
#  Both libraries contain these.
CLIENT_SOURCES = \
    src/client/background.c src/client/side_client.c \
    src/client/api.c src/client/batch.c src/client/client.c src/client/command.c src/client/delivery.c \
    src/client/delivery_steps.c src/client/iterator.c src/client/job_renewal.c src/client/loader.c src/client/local_call.c \
    src/client/local_read.c src/client/lock.c src/client/lock_steps.c src/client/many.c src/client/observer.c \
    src/client/pipeline.c src/client/presence.c src/client/presence_rows.c src/client/presence_steps.c \
    src/client/queue.c src/client/renewer.c \
    src/client/shared_load.c src/client/subscriber.c src/client/table.c src/client/transaction.c \
    src/client/transaction_read.c src/client/transaction_retry.c src/client/watch.c \
    src/client/rows/kept_rows.c src/client/rows/table_commit.c src/client/rows/table_rows.c \
    src/client/actors/actor_rows.c src/client/actors/actor_task.c src/client/actors/lock_actor.c \
    src/client/actors/observer_actor.c src/client/actors/tagged_tasks.c \
    src/client/actors/actor_reply.c src/client/actors/actor_request.c src/client/actors/client_actor.c \
    src/client/actors/presence_actor.c src/client/actors/subscriber_actor.c src/client/actors/table_actor.c \
    src/client/actors/watch_actor.c src/client/actors/worker_actor.c \
    src/client/transport/adopt.c src/client/transport/cluster_identity.c src/client/transport/connection.c \
    src/client/transport/descriptor.c src/client/transport/discovery.c src/client/transport/event_loop.c \
    src/client/transport/fork.c src/client/transport/future.c src/client/transport/key_file.c \
    src/client/transport/near_cache.c src/client/transport/order.c src/client/transport/pending.c \
    src/client/transport/reply.c src/client/transport/reply_memory.c src/client/transport/request.c \
    src/client/transport/retry.c src/client/transport/routes.c src/client/transport/runs.c \
    src/client/transport/server_key.c src/client/transport/session.c src/client/transport/session_end.c \
    src/client/transport/credentials.c src/client/transport/stream.c
