#!/usr/bin/env bash
# selection.py must name just the targets of the chosen tests, before any is built.
set -euo pipefail
select=$(dirname "${BASH_SOURCE[0]}")/selection.py
work=$(realpath "$(mktemp -d)")
trap 'rm -rf "$work"' EXIT
mkdir "$work/test_programs"
printf 'TEST(VoteTest, Counts) {}\nTEST_F(LogTest,\n       Grows) {}\n' >"$work/raft.cc"
printf 'INSTANTIATE_TEST_SUITE_P(Old, UpgradeTest, Values(1));\nTEST_P(UpgradeTest, Counts) {}\n' >"$work/cluster.cc"
printf '%s\n' 'raft_test quick' "$work/raft.cc" >"$work/test_programs/raft_test"
printf '%s\n' 'cluster_test cluster' "$work/cluster.cc" >"$work/test_programs/cluster_test"
cat >"$work/CTestTestfile.cmake" <<TESTS
add_test(raft_test_NOT_BUILT raft_test_NOT_BUILT)
add_test(docs.Tutorial /bin/true $work/bin)
set_tests_properties(docs.Tutorial PROPERTIES LABELS quick)
add_test(model.Move /bin/true)
TESTS

# expect ANSWER CTEST-ARGS...
expect() {
  local found
  found=$({ "$select" "$work" "${@:2}" 2>&1 || true; } | paste -sd/)
  [[ $found == "$1" ]] || { echo "${*:2}: expected '$1', got '$found'"; exit 1; }
}
expect raft_test/quick -R raft_test
expect raft_test/quick -R LogTest.Grows -V
expect 'cluster_test raft_test/all' -R Counts
expect cluster_test/all -R Old/UpgradeTest
expect cluster_test/all -R Counts -E Vote
expect 'installed raft_test/quick' -L quick
expect cluster_test/all -LE quick
expect /all -R model
expect 'no test matches -R Nothing' -R Nothing
