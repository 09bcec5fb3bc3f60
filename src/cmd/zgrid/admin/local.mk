#  SPDX-License-Identifier: MPL-2.0
zgrid_SOURCES += \
    src/cmd/zgrid/admin/admin.c src/cmd/zgrid/admin/failover.c src/cmd/zgrid/admin/keys.c src/cmd/zgrid/admin/keys_authority.c \
    src/cmd/zgrid/admin/keys_files.c src/cmd/zgrid/admin/keys_members.c \
    src/cmd/zgrid/admin/keys_tls.c src/cmd/zgrid/admin/map.c \
    src/cmd/zgrid/admin/map_impact.c src/cmd/zgrid/admin/moves.c src/cmd/zgrid/admin/nodes.c src/cmd/zgrid/admin/upgrade.c \
    src/cmd/zgrid/admin/init.c src/cmd/zgrid/admin/users.c src/cmd/zgrid/admin/verify.c
