#  SPDX-License-Identifier: MPL-2.0
#  libzgrid-client is made of the same objects as libzgrid. When the client starts to use another module, add it here.
noinst_LTLIBRARIES += libzgrid-client-inner.la
libzgrid_client_inner_la_LIBADD = $(CZMQ_LIBS) $(ZMQ_LIBS) $(SODIUM_LIBS) $(OPENSSL_LIBS)
libzgrid_client_inner_la_SOURCES = $(CLIENT_SOURCES) src/node/status.c \
    src/core/base/buf.c src/core/base/text/endpoint.c src/core/base/text/glob.c src/core/base/hash.c src/core/base/hash_table.c \
    src/core/base/mem.c src/core/base/msgpack_reader.c src/core/base/text/text.c src/core/base/text/text_input.c \
    src/core/base/text/text_lines.c src/core/base/timer_heap.c \
    src/core/base/text/url.c src/core/protocol/cache.c src/core/protocol/command_name.c \
    src/core/protocol/message.c src/core/protocol/topic.c src/core/protocol/security/keys.c src/core/protocol/zmtp/curve.c \
    src/core/protocol/queue_keys.c src/core/protocol/refusal.c \
    src/core/protocol/slot.c src/core/protocol/wire_reply.c src/core/protocol/wire_request.c \
    src/core/protocol/zmtp/zmtp.c src/core/protocol/zmtp/zmtp_conn.c \
    src/host/connect.c src/host/context.c src/host/czmq_actor.c src/host/dialer.c src/host/files.c src/host/keepalive.c \
    src/host/security/key_pair.c src/host/local_socket.c src/host/security/poly1305.c src/host/resolver.c src/host/security/secret_file.c \
    src/host/sync_name.c src/host/threads.c src/host/security/tls_client.c

lib_LTLIBRARIES += libzgrid-client.la
libzgrid_client_la_LINK = $(LINK_LIBRARY)
libzgrid_client_la_LIBADD = libzgrid-client-inner.la
libzgrid_client_la_SOURCES =
