"""many_cores: runs a process as if the machine had any number of cores, without root.

    with SecuredSite(sets=DEFAULT_THREADS) as site:
        site.nodes["n1"].where += with_cores(64, files=1024)

SPDX-License-Identifier: MPL-2.0
"""
import os
import sys

from cluster import BUILD, SANITIZED

LIBRARY = os.path.abspath(os.path.join(BUILD, "tests", "system", ".libs", "many_cores.so"))
#  Cluster sets fixed numbers of actors. With these settings, the server derives them from its cores.
DEFAULT_THREADS = {"node.routers": 0, "storage.actors": 0}


def with_cores(cores, files=None):
    """Returns the words to put before a command, or skips the test. `files` limits the open files."""
    if SANITIZED or not os.path.exists(LIBRARY):
        print("simulating cores needs a build with shared libraries and without sanitizers")
        sys.exit(77)
    limit = ["prlimit", "--nofile=%d" % files] if files else []
    #  Words that come earlier may have preloaded another library, which must stay.
    return [*limit, "sh", "-c", 'TEST_CORES=%d LD_PRELOAD="$LD_PRELOAD $0" exec "$@"' % cores, LIBRARY]
