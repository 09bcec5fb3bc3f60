#  SPDX-License-Identifier: MPL-2.0
libzgrid_inner_la_SOURCES += \
    src/node/cores.c src/node/link_order.c src/node/local.c src/node/log.c src/node/node.c src/node/node_actor.c \
    src/node/node_address.c src/node/node_audit.c src/node/node_bridge.c src/node/node_cluster.c src/node/node_describe.c \
    src/node/node_disk.c src/node/node_files.c src/node/node_gateway.c src/node/node_handover.c src/node/node_http.c \
    src/node/node_keys.c src/node/node_maps.c src/node/node_migration.c src/node/node_own_host.c src/node/node_pubsub.c \
    src/node/node_reload.c src/node/node_settings.c src/node/node_state.c src/node/node_topic.c src/node/node_watchdog.c \
    src/node/node_joined.c src/node/node_old_members.c src/node/port_test.c \
    src/node/settings/settings.c src/node/settings/settings_assign.c src/node/settings/settings_check.c \
    src/node/settings/settings_file.c src/node/settings/settings_maps.c src/node/settings/settings_print.c \
    src/node/settings/settings_removed.c \
    src/node/settings/settings_review.c src/node/settings/settings_sentinel.c
