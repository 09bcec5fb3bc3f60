#!/bin/sh
#  check-layers.sh: the core reaches nothing outside itself but a few functions of libc, the store
#  includes nothing from above it, and the library shows nothing but zgrid_*. Runs in the build folder.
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
#  libsodium's functions of bytes, but none that draws random numbers by itself
allowed="$allowed|crypto_(secret)?box_(open_)?(easy|detached)(_afternm)?"
allowed="$allowed|crypto_box_beforenm|crypto_scalarmult(_base)?"
allowed="$allowed|crypto_stream_xsalsa20(_xor_ic)?|crypto_onetimeauth_poly1305"
allowed="$allowed|crypto_pwhash_str_verify|crypto_generichash"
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

store=${srcdir:-.}/src/core/store
if [ ! -f "$store/store.h" ]; then
    echo "nothing to look at: no $store/store.h"
    failed=1
elif grep -nE '^# *include *"[^"]*/' "$store"/*.[ch] | grep -vE '"(base|store)/[^/]*"'; then
    echo "core/store may include only core/base: move the code that needs more to core/operations"
    failed=1
fi

#  The layers of a storage actor, from the top down. A header that ends in _impl.h is private to its
#  directory, except that the handlers for AP maps see that of core/eventual.
higher=none
for layer in storage replication operations queues calls limits log companion transactions capture waiting \
    eventual state partition; do
    if grep -nE "^# *include *\"(($higher)/|.*/.*_impl\.h)" "${srcdir:-.}/src/core/$layer"/*.[ch] \
        | grep -vE 'ap_execute.c:.*ap_impl.h|"(wire|store)/'; then
        echo "core/$layer includes a layer above it, or a private header: see core/README.md"
        failed=1
    fi
    higher="$higher|$layer"
done

if grep -rnE --include='*.h' '^# *include "(cluster/)?feature\.h"' "${srcdir:-.}/src"; then
    echo "include cluster/feature.h only from .c files, so that a new feature rebuilds few objects"
    failed=1
fi

#  Each directory of the Redis gateway may include only those before it.
redis=${srcdir:-.}/src/core/redis
lower=none
for layer in protocol notifications connection tracking transactions gateway scripting batching \
    commands control; do
    if grep -n '^# *include *"redis/' "$redis/$layer"/*.[ch] | grep -vE "\"redis/($lower)/"; then
        echo "core/redis/$layer includes a directory above it: see core/redis/README.md"
        failed=1
    fi
    lower="$lower|$layer"
done
if grep -n '^# *include .*_impl\.h"' "$redis"/commands/*.[ch]; then
    echo "a handler in core/redis/commands may see only its request: extend redis_request.h instead"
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
