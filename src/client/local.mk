#  SPDX-License-Identifier: MPL-2.0
libzgrid_inner_la_SOURCES += src/client/cluster_identity.c src/client/cluster_identity.h \
    src/client/adopt.c src/client/api.c src/client/batch.c src/client/client.c \
    src/client/client_actor.c src/client/client_batch.h src/client/client_failover.h src/client/client_impl.h \
    src/client/client_inner.h src/client/client_near_cache.h src/client/client_retry.h \
    src/client/connection.c src/client/descriptor.c src/client/descriptor.h src/client/discovery.c \
    src/client/event_loop.c src/client/fork.c src/client/future.c \
    src/client/iterator.c src/client/key_file.c src/client/local.h src/client/local_call.c \
    src/client/local_read.c src/client/many.c \
    src/client/near_cache.c src/client/pending.c src/client/pipeline.c src/client/reply.c \
    src/client/reply_memory.c src/client/request.c src/client/retry.c src/client/routes.c \
    src/client/server_key.c src/client/server_key.h src/client/session_end.c \
    src/client/session.c src/client/stream.c src/client/stream.h src/client/subscriber.c src/client/subscriber_impl.h \
    src/client/subscriber_actor.c src/client/subscriber_inner.h src/client/watch.c src/client/watch_actor.c \
    src/client/transaction.c src/client/loader.c src/client/lock.c src/client/lock_steps.c src/client/observer.c \
    src/client/lock_steps.h src/client/queue.c src/client/renewer.c src/client/renewer.h \
    src/client/actor_reply.c src/client/actor_reply.h src/client/actor_request.c src/client/actor_request.h \
    src/client/client_queue.h src/client/delivery.c src/client/delivery_steps.c src/client/delivery_steps.h \
    src/client/job_renewal.c src/client/job_renewal.h \
    src/client/transaction.h src/client/transaction_read.c src/client/transaction_retry.c \
    src/client/command.c src/client/order.c src/client/order.h src/client/shared_load.c src/client/shared_load.h \
    src/client/client_runs.h src/client/runs.c src/client/worker_actor.c
