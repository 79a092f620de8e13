#!/usr/bin/env bash
# ./dev test --long: the runs that take hours. long_runs.sh [PART...]
# A failure does not stop the later runs. The last lines give the result of each.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
readonly PARTS=(slow sanitizers planted seeds forms soak debian arm64 files)
(($#)) || set -- "${PARTS[@]}"
for part in "$@"; do
  [[ " ${PARTS[*]} " == *" $part "* ]] || { echo "--long has no part $part; it has ${PARTS[*]}" >&2; exit 2; }
done

results=() status=0
run() {
  local start=$SECONDS result=passed
  echo "== $*"
  "$@" || { result=failed status=1; }
  results+=("$result in $((SECONDS - start)) s: $*")
}

for part in "$@"; do
  case "$part" in
    slow)
      run ./dev build all  # only a built program tells the names of tests with parameters
      run ./dev test -R "$(tests/build/turns.py slow)"
      ;;
    sanitizers)
      for sanitizer in asan tsan; do
        run ./dev "$sanitizer" -L '^quick$'
        run ./dev "$sanitizer"
      done
      ;;
    planted)
      run ./dev build installed planner_test
      run ./dev test -L planted
      run tests/mutation/traps.py
      run tests/simulation/planted_system.sh
      run tests/soak/planted.sh
      run tests/real_cluster/planted_index_entry.sh
      for folder in storage/planner tools/cutover compare; do
        run env "PATH=$PATH${TERRANE_MONGODB:+:$TERRANE_MONGODB}" "tests/$folder/planted_mistakes.py" build/release
      done
      run ./dev compare --cliffs --cases 1  # installs MongoDB 7.0
      run env "PATH=$PWD/build/mongodb-7.0.34/bin:$PATH" tests/compare/planted_cliffs.py build/release
      ;;
    seeds)
      run ./dev simulate --seeds 10000
      run ./dev simulate --unique --seeds 2000
      run ./dev simulate --raft --seeds 10000
      run ./dev simulate --nodes --seeds 10000
      run ./dev simulate --nodes --seeds 10000 --regions
      run env TERRANE_LONG=1 TERRANE_SEEDS=2000 ./dev test -R '^planner_test\.PropertyTest|^shard_test\..*PowerCut'
      run env TERRANE_LONG=1 TERRANE_SEEDS=300000 ./dev test -R 'ExpressionProperty|MoveSimulation'
      run env TERRANE_FUZZ_SECONDS=120 ./dev test -R '^fuzz_test\.|DamagedFrames'
      ;;
    forms) run env TERRANE_LONG=1 ./dev test -L '^cluster$' ;;
    soak)
      run ./dev soak --seconds 3600
      run ./dev soak --builds 200
      ;;
    files)
      run ./dev build all
      run tests/build/compile_each_file.py build/release
      ;;
    arm64)
      run ./dev build
      run tests/build/arm64.sh build/release/bin build/arm64
      ;;
    debian)
      run tests/build/fresh_debian.sh bookworm
      run tests/build/fresh_debian.sh trixie
      ;;
  esac
done
printf '%s\n' '' "${results[@]}"
exit "$status"
