#!/usr/bin/env bash
# run_tests.py must name each test that could not run, and fail for it in CI.
set -euo pipefail
run=$(dirname "${BASH_SOURCE[0]}")/run_tests.py
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cat >"$work/CTestTestfile.cmake" <<'TESTS'
add_test(passes true)
add_test(fails false)
add_test(skips echo "a.cc:1: Skipped\nno root")
set_tests_properties(skips PROPERTIES SKIP_REGULAR_EXPRESSION Skipped)
add_test(partly sh -c "seq 10000 && echo 'OK (skipped=2)'")
add_test(off true)
add_test(tool true --gtest_filter=Fixture.DISABLED_Make)
set_tests_properties(off tool PROPERTIES DISABLED TRUE)
TESTS

# expect TEST CI FAILS TEXT
expect() {
  local output fails=0
  output=$(CI=$2 "$run" "$work" -R "passes|$1" 2>&1) || fails=1
  [[ $fails == "$3" && $(tail -n 3 <<<"$output") == *"$4"* ]] || { echo "expected $*, got $fails: $output"; exit 1; }
}
expect tool true 0 '1 passed, 0 failed, 0 skipped'
expect fails '' 1 'failed: fails'
expect skips '' 0 'could not run: skips: no root'
expect skips true 1 '1 passed, 0 failed, 1 skipped'
expect partly true 1 'could not run: partly: unittest skipped 2'
expect off true 1 'could not run: off'
