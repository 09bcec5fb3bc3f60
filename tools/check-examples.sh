#!/bin/sh
#  check-examples.sh: the examples in C++, Perl, Ruby and Rust pass the usual linter of their language. The
#  other checks cover C and Python. ZEROMQ_CLIENTS is the directory in which cargo builds.
#  SPDX-License-Identifier: MPL-2.0
folder=${ZEROMQ_CLIENTS:-$(cd "${ZGRID_BUILD:-.}" && pwd)/zeromq-clients}
cd "${srcdir:-.}" || exit 1
failed=0
missing=

#  installed NAME COMMAND...: whether the command succeeds. If it does not, NAME is recorded as missing.
installed ()
{
    name=$1
    shift
    "$@" > /dev/null 2>&1 || { missing="$missing $name"; return 1; }
}

if installed cppzmq ls /usr/include/zmq.hpp && installed clang-tidy-22 command -v clang-tidy-22; then
    omitted=
    [ "$TEST_SIZE" != short ] || omitted='-clang-analyzer-*,-bugprone-reserved-identifier'
    clang-tidy-22 --quiet --checks="$omitted" examples/cpp/client.cpp -- -std=c++23 -DMSGPACK_NO_BOOST \
        || failed=1
fi
if installed clang-format-14 command -v clang-format-14; then
    clang-format-14 --dry-run -Werror examples/cpp/client.cpp || failed=1
fi
if installed perlcritic command -v perlcritic; then
    perlcritic --noprofile --stern examples/perl/client.pl || failed=1
fi
if installed rubocop command -v rubocop; then
    rubocop --cache false examples/ruby/client.rb || failed=1
fi
if installed clippy cargo clippy -V && installed librust-zmq-dev ls /usr/share/cargo/registry/zmq-0.*; then
    sh tests/interop/zeromq/cargo.sh "$folder" clippy -- -D warnings || failed=1
    sh tests/interop/zeromq/cargo.sh "$folder" fmt --check || failed=1
fi
[ -z "$missing" ] || echo "not installed:$missing"
[ $failed = 0 ] || exit 1
[ -z "$missing" ] || exit 77
