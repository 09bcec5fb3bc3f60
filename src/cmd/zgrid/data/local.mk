#  SPDX-License-Identifier: MPL-2.0
zgrid_SOURCES += \
    src/cmd/zgrid/data/dead_letters.c src/cmd/zgrid/data/descendants.c src/cmd/zgrid/data/entries.c \
    src/cmd/zgrid/data/get_collection.c src/cmd/zgrid/data/keep.c src/cmd/zgrid/data/locks.c src/cmd/zgrid/data/maps.c \
    src/cmd/zgrid/data/queue.c src/cmd/zgrid/data/supervisor.c

#  Running a program under a lock or a kept entry
zgrid_SOURCES += \
    src/cmd/zgrid/data/process_info.c src/cmd/zgrid/data/ready_check.c src/cmd/zgrid/data/registration.c \
    src/cmd/zgrid/data/signal_delivery.c src/cmd/zgrid/data/signal_queue.c src/cmd/zgrid/data/stop_signals.c \
    src/cmd/zgrid/data/subprocess.c src/cmd/zgrid/data/supervisor_process.c
