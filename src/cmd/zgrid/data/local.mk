#  SPDX-License-Identifier: MPL-2.0
zgrid_SOURCES += \
    src/cmd/zgrid/data/dead_letters.c src/cmd/zgrid/data/descendants.c src/cmd/zgrid/data/entries.c \
    src/cmd/zgrid/data/get_collection.c src/cmd/zgrid/data/keep.c src/cmd/zgrid/data/locks.c src/cmd/zgrid/data/maps.c \
    src/cmd/zgrid/data/queue.c src/cmd/zgrid/data/supervisor.c
