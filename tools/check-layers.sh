#!/bin/sh
#  check-layers.sh: the core calls only a few functions of libc, includes follow the order in layers.txt,
#  and the library exports only zgrid_*. It runs in the build directory.
#  SPDX-License-Identifier: MPL-2.0
NM=${NM:-nm}
core=.libs/libzgrid-core.a
transfer=.libs/libzgrid-transfer.a
shared=.libs/libzgrid.so
allowed='mem(cpy|move|set|cmp|chr|rchr|mem)|str(len|nlen|n?cmp|n?casecmp|chr|rchr|str|c?spn)'
allowed="$allowed|__mem(cpy|move|set)_chk|malloc|calloc|realloc|free|mmap|munmap|madvise|qsort"
allowed="$allowed|getpagesize|bsearch|ntohl|ntohs"
allowed="$allowed|__assert_fail|abort|__stack_chk_fail|_GLOBAL_OFFSET_TABLE_|__popcountdi2"
allowed="$allowed|v?snprintf|__v?snprintf_chk|__tls_get_addr"
allowed="$allowed|(__isoc23_)?strto(l|ul|ll|ull|d|ld)|__errno_location|__ctype_b_loc"
allowed="$allowed|(pow|exp|log|log2|floor|ceil|trunc|round|fabs|fmod|ldexp|frexp|modf)[fl]?"
allowed="$allowed|(__)?is(nan|inf|finite)[fl]?"
#  The C library may load a conversion module for iconv, but reads no other file
allowed="$allowed|iconv(_open|_close)?"
#  libsodium's functions of bytes, but none that draws random numbers by itself
allowed="$allowed|crypto_(secret)?box_(open_)?(easy|detached)(_afternm)?"
allowed="$allowed|crypto_box_beforenm|crypto_scalarmult(_base)?"
allowed="$allowed|crypto_stream_xsalsa20(_xor_ic)?|crypto_onetimeauth_poly1305"
allowed="$allowed|crypto_pwhash_str_verify|crypto_generichash|crypto_hash_sha256"
allowed="$allowed|sodium_(memcmp|memzero|is_zero|bin2hex|hex2bin|bin2base64|base642bin)"
#  What compilers put in for sanitizers, fuzzing and coverage
allowed="$allowed|__(asan|ubsan|tsan|sanitizer|sancov|gcov|start___sancov|stop___sancov)_?.*"

failed=0
if [ ! -f $core ]; then
    echo "nothing to look at: no $core"
    exit 1
fi
$NM -A --defined-only $core $transfer 2>/dev/null | awk '{ print $NF }' | sort -u > check-layers.defined
$NM -A -u $core $transfer 2>/dev/null | awk '{ print $NF, $1 }' | sort -u > check-layers.used
if [ "$(wc -l < check-layers.defined)" -lt 20 ] || [ "$(wc -l < check-layers.used)" -lt 5 ]; then
    echo "nothing to look at: $core holds next to no symbols"
    exit 1
fi
awk 'NR == FNR { defined[$1] = 1; next } !($1 in defined)' check-layers.defined check-layers.used \
    | grep -vE "^($allowed) " > check-layers.bad
if [ -s check-layers.bad ]; then
    echo "the core reaches outside of itself:"
    cat check-layers.bad
    failed=1
fi

#  The members of the cluster share one state, so all of its layers may include cluster_impl.h.
if ! (cd "${srcdir:-.}" && grep -rE --include='*.[ch]' '^# *include "[^"]*/' src | awk -F '"' '
    NR == FNR { if (/^[a-z]/) rank[$0] = ++layers; next }
    {
        from = substr($1, 5)
        sub(/\/[^\/]*:#.*/, "", from)
        to = $2
        sub(/\/[^\/]*$/, "", to)
        if (!(to in rank))
            to = "core/" to
        if (from ~ /^core/ && !(from in rank))
            print from ": add this directory to tools/layers.txt"
        else if (from in rank && to in rank && rank[to] > rank[from] && $2 != "cluster/cluster_impl.h")
            print $0 ": this layer is above " from "; see tools/layers.txt"
        else if (from ~ /^core\/storage/ && $2 ~ /^storage\/.*_impl\.h/ && $1 !~ /ap_execute/)
            print $0 ": this header is private to its directory"
        else
            next
        failed = 1
    }
    END { exit failed || FNR < 1000 }' tools/layers.txt -); then
    failed=1
fi

#  The other headers of storage/replication lead to its private state.
if grep -rnE --include='*.[ch]' '^# *include "(.*/)?replication/' "${srcdir:-.}/src" \
    | grep -vE 'replication/(replication|diverged)\.h"'; then
    echo "outside of core/storage/replication, include only its replication.h and diverged.h"
    failed=1
fi
if grep -nE '^# *include "[^/]*"' "${srcdir:-.}"/src/core/storage/replication/replication.h \
    "${srcdir:-.}"/src/core/storage/replication/diverged.h; then
    echo "these headers are public, so they may include no private header of core/storage/replication"
    failed=1
fi

if grep -rnE --include='*.h' '^# *include "(protocol/)?feature\.h"' "${srcdir:-.}/src"; then
    echo "include protocol/feature.h only from .c files, so that a new feature rebuilds few objects"
    failed=1
fi

#  The journal's loader, the tool's readers and writers of files, the mirror, and the sweep for old hashes
readers='actors/journal/journal_load|cmd/backup/restore_map|cmd/transfer/(input_entry|dump)'
readers="$readers|cmd/transfer/mirror/mirror_old_hashes"
readers="$readers|core/storage/hash_sweep|core/data/collections/unswept_hash"
if (cd "${srcdir:-.}" && grep -rlE --include='*.[ch]' '^# *include ".*old_formats/' src) \
    | grep -vE "^src/($readers)\\.c\$"; then
    echo "only code that reads stored files, the mirror and the hash sweep may include data/old_formats"
    failed=1
fi

redis=${srcdir:-.}/src/core/redis
if grep -n '^# *include .*_impl\.h"' "$redis"/commands/*.[ch]; then
    echo "a handler in core/redis/commands may see only its request: extend redis_request.h instead"
    failed=1
fi

#  Prints the files under src that include a header, directly or through other headers. Headers are matched
#  by their base name, which can only find too many.
files_that_reach () {
    (cd "${srcdir:-.}" && grep -rE --include='*.[ch]' --include='*.def' '^# *include "' src) \
        | awk -F '"' -v header="$1" '
    function base(path) { sub(/.*\//, "", path); return path }
    { sub(/:.*/, "", $1); file[NR] = $1; included[NR] = base($2) }
    END {
        reaches[header] = 1
        do {
            more = 0
            for (at = 1; at <= NR; at++)
                if (included[at] in reaches && !(file[at] in found)) {
                    print file[at]
                    more = found[file[at]] = reaches[base(file[at])] = 1
                }
        } while (more)
    }'
}

owners='gateway/(gateway|dispatch)|connection/(gateway_access|redis_connection|redis_request|request_context)'
owners="$owners|connection/command_(order|stats)"
if ! files_that_reach gateway_impl.h | grep -q /gateway/gateway.c; then
    echo "nothing to look at: gateway.c does not include gateway_impl.h"
    failed=1
elif files_that_reach gateway_impl.h | grep -vE "^src/core/redis/($owners)\\.c\$"; then
    echo "these files reach gateway_impl.h, which is private to the gateway: extend gateway_access.h instead"
    failed=1
fi
if files_that_reach gateway_parts.h | grep -E '^src/core/redis/(commands|control)/'; then
    echo "these handlers reach gateway_parts.h: call a function of the module instead"
    failed=1
fi

if files_that_reach log_progress.h | grep -vE '^src/core/storage/(commit|replication)/'; then
    echo "these files reach log_progress.h, which only storage/commit and storage/replication may see"
    failed=1
fi

if [ -f $shared ]; then
    $NM -D --defined-only $shared | awk '{ print $NF }' | sed 's/@.*//' > check-layers.shown
    if ! grep -q '^zgrid_' check-layers.shown; then
        echo "nothing to look at: $shared shows no zgrid_*"
        failed=1
    fi
    if grep -vE '^(zgrid_.*|__(asan|ubsan|tsan|odr_asan|sanitizer|sancov|gcov|llvm).*)$' check-layers.shown \
        > check-layers.bad; then
        echo "$shared shows what is not zgrid_*:"
        cat check-layers.bad
        failed=1
    fi
elif ! ./libtool --config | grep -q '^build_libtool_libs=no'; then
    echo "nothing to look at: no $shared"
    failed=1
fi
rm -f check-layers.defined check-layers.used check-layers.bad check-layers.shown
exit $failed
