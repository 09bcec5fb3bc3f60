# shellcheck shell=sh
#  steps.sh: what ./quickstart and ./runtests share: Debian packages, steps with durations. Sourced.
#  SPDX-License-Identifier: MPL-2.0

#  is_supported_compiler COMMAND: succeeds for GCC 16, Clang 22 and later. m4/zgrid.m4 has the same test.
is_supported_compiler ()
{
    printf '#if defined __clang__ ? __clang_major__ < 22 : __GNUC__ < 16\n#error\n#endif\n' \
        | $1 -E -x c - > /dev/null 2>&1
}

#  Prints the compiler that configure would choose, and fails if there is none.
find_compiler ()
{
    for candidate in gcc cc gcc-16 clang-22 clang; do
        is_supported_compiler "$candidate" && echo "$candidate" && return
    done
    return 1
}

#  Debian 12 has no GCC 16, so Clang is installed unless the machine already has a compiler.
compiler_packages ()
{
    is_supported_compiler "${CC:-false}" || find_compiler > /dev/null || echo clang-22
}

#  What Clang needs for sanitizers, fuzzing and `make optimized`
clang_packages ()
{
    echo clang-22 libclang-rt-22-dev llvm-22
}

#  What a build needs. autoconf, automake and libtool only where there is no configure yet
build_packages ()
{
    compiler_packages
    echo libc6-dev make pkgconf libzmq3-dev libczmq-dev libmsgpack-dev libxxhash-dev liblz4-dev \
        libpcre2-dev liblua5.1-0-dev libjansson-dev libsodium-dev libssl-dev libedit-dev libhiredis-dev
    [ -x configure ] || echo autoconf automake libtool
}

#  Node.js, unless there is one that Debian's package manager may not know of
node_packages ()
{
    { command -v node && command -v npm; } >/dev/null 2>&1 || echo nodejs npm
}

#  need_packages NAME...: installs the Debian packages that are missing, and fails if that is not possible.
#  Other distributions have different package names, so there it is left to configure to name what is missing.
need_packages ()
{
    if ! command -v dpkg-query >/dev/null 2>&1 || ! command -v apt-get >/dev/null 2>&1; then
        echo "this system has no apt, so no packages are installed"
        return 0
    fi
    missing=
    for package; do
        status=$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)
        [ "$status" = installed ] || missing="$missing $package"
    done
    [ -n "$missing" ] || return 0
    echo "missing packages:$missing"
    as_root=
    if [ "$(id -u)" != 0 ]; then
        as_root=sudo
        if ! command -v sudo >/dev/null 2>&1 || ! { sudo -n true 2>/dev/null || [ -t 0 ]; }; then
            echo "cannot install them without root or sudo; ask an administrator to run:"
            echo "    apt-get install --no-install-recommends$missing"
            return 1
        fi
    fi
    echo "installing them with apt-get"
    #  shellcheck disable=SC2086
    step "packages" "$LOGS/packages.log" install_packages $missing
}

install_packages ()
{
    #  An old list may still do
    $as_root apt-get update || echo "apt-get update failed: trying with the list that is there"
    $as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends "$@"
}

seconds ()
{
    date +%s
}

#  step NAME LOG COMMAND...: runs it with its output in the log; one line tells how it went, and after a
#  failure the log's end.
step ()
{
    step_name=$1
    step_log=$2
    shift 2
    mkdir -p "${step_log%/*}"
    step_start=$(seconds)
    #  A terminal shows the running step, unless several run at a time
    [ -t 1 ] && [ "$STEP_PROGRESS" != no ] && printf '  ...   %s' "$step_name"
    if "$@" > "$step_log" 2>&1 < /dev/null; then
        step_result=0
        step_word=ok
    else
        step_result=1
        step_word=FAILED
    fi
    [ -t 1 ] && printf '\r\033[K'
    printf '  %-7s %4d s  %s\n' "$step_word" $(($(seconds) - step_start)) "$step_name"
    if [ $step_result != 0 ]; then
        echo "---- the end of $step_log"
        tail -n 60 "$step_log"
        echo "----"
    fi
    return $step_result
}

#  configure_in FOLDER OPTIONS...: autogen where there is no configure yet; configure where it has not run.
configure_in ()
{
    folder=$1
    shift
    [ -x configure ] || ./autogen.sh || return 1
    mkdir -p "$folder"
    [ -f "$folder/Makefile" ] || (cd "$folder" && "$TOP/configure" "$@")
}

jobs ()
{
    nproc 2>/dev/null || echo 1
}
