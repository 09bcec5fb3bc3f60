#  SPDX-License-Identifier: MPL-2.0
libzgrid_inner_la_SOURCES += \
    src/host/async_task.c src/host/bridge.c src/host/certificate.c src/host/connect.c src/host/context.c \
    src/host/czmq_actor.c src/host/files.c src/host/folder.c src/host/guests.c src/host/journald.c src/host/keepalive.c \
    src/host/password_cache.c \
    src/host/key_pair.c src/host/keyring.c src/host/local_socket.c src/host/password.c src/host/poly1305.c src/host/probe.c \
    src/host/resolver.c src/host/secret_file.c src/host/sync_name.c src/host/threads.c src/host/tls.c src/host/tls_client.c
