# shellcheck shell=sh
#  toolchains.sh: functions that succeed if a language is installed in the version that the project requires,
#  and otherwise print what is missing. Debian 12 has only older versions, so scripts must do without them.
#  tests/system/toolchains.py makes the same checks for the tests in Python.
#  SPDX-License-Identifier: MPL-2.0

#  has_release NAME PREFIX MINIMUM COMMAND...: the command must print PREFIX and a number of at least MINIMUM
has_release ()
(
    name=$1 prefix=$2 minimum=$3
    shift 3
    found=$("$@" 2>&1 | sed -n "s/^$prefix\([0-9][0-9]*\).*/\1/p")
    [ "${found:-0}" -lt "$minimum" ] || exit 0
    echo "$name or later is not installed"
    exit 1
)

#  Without GOTOOLCHAIN, an older Go might download a newer one, which the builds would then not use.
has_go () { has_release "Go 1.27" 'go version go1\.' 27 env GOTOOLCHAIN=local go version; }
has_java () { has_release "Java 25" 'javac ' 25 javac -version; }
has_node () { has_release "Node.js 26" v 26 node --version; }
has_rust () { has_release "Rust 1.100" 'cargo 1\.' 100 cargo --version; }
