#!/bin/sh
#  run-test.sh TEST: automake's LOG_COMPILER under ./runtests. Runs a test for at most TEST_SECONDS, and
#  records its result and duration at the end of its log and as a line of the file TEST_RESULTS:
#      RESULT  SECONDS  CPU-SECONDS  BUILD:TEST
#  TEST_EMULATOR runs the programs of a cross build, and TEST_PYTHON runs the Python tests.
#  A failure is also reported on file descriptor 8, which ./runtests connects to its own output.
#  SPDX-License-Identifier: MPL-2.0
start=$(date +%s%3N)
name=${1#"$ZGRID_SOURCE"/}
name=$(echo "$name" | sed 's|^\(\.\.*/\)*||')
#  shellcheck disable=SC2086 # TEST_EMULATOR is a command with arguments, or empty
case $1 in
*.py) set -- "${TEST_PYTHON:?}" -B "$@" ;;
*) set -- $TEST_EMULATOR "$@" ;;
esac
timeout --foreground -k 30 "${TEST_SECONDS:?}" "$@" 8>&-
status=$?
[ $status -ne 124 ] || echo "the test was stopped after $TEST_SECONDS s"

#  Other builds skip some tests by design, but every test must run in the plain build and in the default step.
#  SKIP_EXCUSES is a pattern for the acceptable reasons, and allows every skip if it is empty.
if [ $status -eq 77 ] && [ -n "$SKIP_EXCUSES" ] \
    && { [ "${ZGRID_BUILD##*/}" = plain ] || [ "$TEST_STEP" = default ]; } \
    && ! grep -qE "$SKIP_EXCUSES" "$ZGRID_BUILD/$name.log"; then
    echo "the test was skipped, which counts as a failure; install what it needs, or set ALLOW_SKIPS=yes"
    status=1
fi
case $status in
0) result=PASS ;;
77) result=SKIP ;;
*) result=FAIL ;;
esac
if [ $result = FAIL ]; then
    log=$ZGRID_BUILD/$name.log
    reason=$(grep -aE -m 3 '^FAIL|:[FE]:|error:|Sanitizer:|^the test was' "$log" || tail -n 3 "$log")
    printf '  FAILED  %s\n%s\n' "${ZGRID_BUILD##*/}:$name" \
        "$(echo "$reason" | cut -c -200 | sed 's/^/    /')" >&8
fi

#  The second line of `times` has the user and system time of finished children, as in "1m2.5s 0m0.3s". It
#  must run in this shell, because a subshell has no children yet.
usage=$(mktemp) || exit 99
times > "$usage"
awk -F '[ms ]+' -v result=$result -v ms=$(($(date +%s%3N) - start)) -v name="${ZGRID_BUILD##*/}:$name" \
    'NR == 2 { printf "%s %7.1f %7.1f  %s\n", result, ms / 1000, 60 * ($1 + $3) + $2 + $4, name }' "$usage" \
    | tee -a "${TEST_RESULTS:?}"
rm -f "$usage"
exit $status
