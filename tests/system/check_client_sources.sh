#!/bin/sh
#  check_client_sources.sh: linters and type checkers of each language have nothing to say of the clients.
#  Each is left out where it is not installed: clients/packages.sh has that of Node.js.
#  SPDX-License-Identifier: MPL-2.0
case ${ZG_SANITIZER:-no} in
no | "") ;;
*)
    echo "it runs without sanitizers"
    exit 77
    ;;
esac
packages=${CLIENT_PACKAGES:-$(cd "${ZGRID_BUILD:-.}" && pwd)/client-packages}/node_modules
python=${TEST_PYTHON:-/usr/bin/python3}
cd "${ZGRID_SOURCE:-.}" || exit 1
. tools/toolchains.sh
folder=$(mktemp -d) || exit 1
trap 'rm -rf "$folder"' EXIT

look_python ()
{
    "$python" -m mypy --version && cd clients/python || return 77
    "$python" -m mypy --strict --cache-dir=/dev/null zgrid
}

look_go ()
{
    has_go && cd clients/go || return 77
    ! gofmt -l . ../../bench/go ../../bench/registry ../../bench/stores ../../examples/registry \
        ../../tests/redis/go | grep . \
        && GOFLAGS=-mod=readonly GOPROXY=off GOTOOLCHAIN=local GOWORK=off go vet .
}

look_java ()
{
    command -v checkstyle && command -v java || return 77
    checkstyle -c clients/java/checkstyle.xml clients/java/src/main examples/registry/Worker.java \
        bench/followers/Followers.java
}

look_node ()
{
    has_node && [ -x "$packages/.bin/eslint" ] && cd clients/node || return 77
    "$packages/.bin/eslint" -c eslint.config.js . \
        && "$packages/.bin/eslint" -c eslint.config.js --stdin --stdin-filename worker.mjs \
            < ../../examples/registry/worker.mjs \
        && "$packages/.bin/eslint" -c eslint.config.js --stdin --stdin-filename followers.mjs \
            < ../../bench/followers/followers.mjs \
        && "$packages/.bin/tsc" --noEmit --strict --skipLibCheck --target es2022 --module nodenext \
            --typeRoots "$packages/@types" --types node test/types.ts
}

for name in python go java node; do
    { "look_$name" > "$folder/$name" 2>&1; echo $? > "$folder/$name.code"; } &
done
wait
failed=0
passed=0
for name in python go java node; do
    code=$(cat "$folder/$name.code")
    case $code in
    0) passed=$((passed + 1)) ;;
    77) grep "or later is not installed" "$folder/$name" || echo "$name: its linter is not installed" ;;
    *)
        failed=1
        echo "$name:"
        cat "$folder/$name"
        ;;
    esac
done
[ $passed -gt 0 ] || [ $failed -gt 0 ] || exit 77
exit $failed
