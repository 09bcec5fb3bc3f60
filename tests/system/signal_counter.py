"""signal_counter FILE: appends its process ID to the file, and then the name of each signal that it receives. It exits once the
file is deleted. SIGPWR serves tests as a marker, because it is delivered after any other signal that is pending.

SPDX-License-Identifier: MPL-2.0
"""
import os
import signal
import sys

SIGNALS = {signal.SIGTERM, signal.SIGINT, signal.SIGQUIT, signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2, signal.SIGPWR}

signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
with open(sys.argv[1], "a", buffering=1, encoding="ascii") as log:
    print(os.getpid(), file=log)
    while os.path.exists(sys.argv[1]):
        received = signal.sigtimedwait(SIGNALS, 0.1)
        if received and received.si_signo in SIGNALS:
            print(signal.Signals(received.si_signo).name.removeprefix("SIG"), file=log)
