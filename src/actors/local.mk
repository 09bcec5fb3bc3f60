#  SPDX-License-Identifier: MPL-2.0
libzgrid_inner_la_SOURCES += \
    src/actors/base/denial_log.c src/actors/base/inflight_bytes.c src/actors/base/inflight_replies.c \
    src/actors/base/inner_msg.c src/actors/base/multipart.c src/actors/base/poll_hint.c src/actors/base/poller.c \
    src/actors/beacon/beacon_actor.c src/actors/beacon/beacon_alarms.c src/actors/beacon/beacon_log.c \
    src/actors/beacon/beacon_requests.c src/actors/beacon/beacon_view.c src/actors/beacon/discover.c \
    src/actors/beacon/beacon_ports.c src/actors/beacon/load_announcer.c src/actors/beacon/probe.c \
    src/actors/http/http_actor.c \
    src/actors/journal/journal_actor.c src/actors/journal/journal_crew.c src/actors/journal/journal_damage.c \
    src/actors/journal/journal_files.c src/actors/journal/journal_load.c src/actors/journal/journal_newest.c \
    src/actors/journal/journal_queue.c \
    src/actors/journal/journal_sound.c src/actors/journal/journal_votes.c src/actors/journal/journal_writer.c \
    src/actors/net/conn_queue.c src/actors/net/conn_table.c src/actors/net/listeners.c src/actors/net/owner_connections.c \
    src/actors/net/handshakes.c \
    src/actors/net/peer_links.c src/actors/net/relay.c src/actors/net/server.c src/actors/net/tcp_listen.c \
    src/actors/net/tcp_server.c src/actors/net/zmtp_client.c src/actors/net/zmtp_server.c \
    src/actors/pubsub/peer_subscriptions.c src/actors/pubsub/pubsub_actor.c src/actors/pubsub/sub_rights.c \
    src/actors/pubsub/sub_server.c src/actors/pubsub/xpub_socket.c \
    src/actors/rebalancer/compress.c src/actors/rebalancer/rebalancer_actor.c \
    src/actors/redis/gateway_host.c src/actors/redis/lua_bit.c src/actors/redis/lua_coroutine.c src/actors/redis/lua_json.c \
    src/actors/redis/lua_limits.c src/actors/redis/lua_machine.c src/actors/redis/lua_msgpack.c \
    src/actors/redis/lua_redis.c src/actors/redis/lua_relay.c src/actors/redis/lua_struct.c src/actors/redis/lua_table.c \
    src/actors/redis/lua_text.c src/actors/redis/redis_subscriber.c src/actors/redis/redis_tcp.c \
    src/actors/redis/script_actor.c \
    src/actors/router/router_actor.c src/actors/router/router_dispatch.c src/actors/router/router_execute.c \
    src/actors/router/router_forward.c src/actors/router/router_handoff.c src/actors/router/router_pubsub.c \
    src/actors/router/router_reach.c src/actors/router/router_relay.c src/actors/router/router_reply.c \
    src/actors/router/router_slow.c src/actors/router/router_stats.c src/actors/router/router_storage.c \
    src/actors/router/router_visit.c \
    src/actors/runtime/actor.c src/actors/runtime/actor_pipe.c src/actors/runtime/answerer.c src/actors/runtime/audit_log.c \
    src/actors/runtime/bind.c src/actors/runtime/client_socket.c src/actors/runtime/limiter.c \
    src/actors/runtime/node_info.c src/actors/runtime/node_msg.c src/actors/runtime/password_actor.c \
    src/actors/runtime/pressure.c src/actors/runtime/process_info.c src/actors/runtime/proofs.c \
    src/actors/runtime/reject_log.c src/actors/runtime/wait_reason.c src/actors/runtime/watchdog.c \
    src/actors/runtime/zap_actor.c \
    src/actors/storage/cluster_link.c src/actors/storage/diverged_saver.c src/actors/storage/journal_link.c \
    src/actors/storage/migration_channel.c src/actors/storage/regex.c src/actors/storage/storage_actor.c \
    src/actors/storage/storage_borrow.c src/actors/storage/storage_cluster.c src/actors/storage/storage_command.c \
    src/actors/storage/storage_node_ops.c src/actors/storage/storage_notify.c src/actors/storage/storage_requests.c
