#  SPDX-License-Identifier: MPL-2.0
libzgrid_inner_la_SOURCES += \
    src/host/bridge.c src/host/bridge.h \
    src/host/certificate.c src/host/certificate.h \
    src/host/clocks.h \
    src/host/connect.c src/host/connect.h src/host/context.c src/host/context.h \
    src/host/files.c src/host/files.h \
    src/host/folder.c src/host/folder.h \
    src/host/guests.c src/host/guests.h \
    src/host/journald.c src/host/journald.h \
    src/host/keepalive.c src/host/keepalive.h \
    src/host/key_pair.c src/host/key_pair.h src/host/keyring.c src/host/keyring.h \
    src/host/local_socket.c src/host/local_socket.h \
    src/host/password.c src/host/password.h \
    src/host/poly1305.c src/host/poly1305.h \
    src/host/probe.c src/host/probe.h \
    src/host/resolver.c src/host/resolver.h \
    src/host/sync_name.c src/host/sync_name.h \
    src/host/secret_file.c src/host/secret_file.h \
    src/host/async_task.c src/host/async_task.h \
    src/host/threads.c src/host/threads.h \
    src/host/tls.c src/host/tls.h src/host/tls_client.c src/host/tls_client.h
libzgrid_inner_la_SOURCES += src/host/czmq_actor.c src/host/czmq_actor.h
