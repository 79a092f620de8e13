#!/usr/bin/env bash
# Shows that the simulation of the whole system can fail. Each patch in planted_system/ has one mistake, which must be
# found within SEEDS seeds. It is part of `./dev test --long`.
#
# usage: planted_system.sh [PATCH...]    environment: SEEDS (3000), WORK (a temporary directory; kept if it is given)
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
seeds=${SEEDS:-3000}
work=$(realpath "${WORK:-$(mktemp -d)}")
cache=$(mktemp -d)
trap 'rm -rf "$cache"; [[ -n ${WORK:-} ]] || rm -rf "$work"' EXIT
# The last one belongs to tests/mutation/traps.py, and lies in the path of requests.
[[ $# != 0 ]] || set -- "$root"/tests/simulation/planted_system/*.patch "$root/tests/mutation/traps/T20_update_does_not_ask.patch"
mapfile -t patches < <(realpath "$@")

mkdir -p "$work"
"$root/dev" build system_simulate >"$work/build.log" || { tail -20 "$work/build.log"; exit 1; }

failed=0
for patch in "${patches[@]}"; do
  name=$(basename "$patch" .patch)
  rm -rf "${work:?}/$name"
  flags=(--seeds "$seeds")
  [[ $name != unique_* ]] || flags+=(--unique)
  [[ $name != names_* ]] || flags+=(--names)
  [[ $name != moments_* ]] || flags+=(--moments)
  if ! "$root/tests/support/planting.py" "$patch" "$root/build/release" "$work/$name" "$cache" bin/system_simulate; then
    echo "FAIL: $name: does not build"
    failed=1
  elif timeout 900 "$work/$name/system_simulate" "${flags[@]}" >"$work/$name.log" 2>&1; then
    echo "FAIL: $name: not found in $seeds seeds"
    failed=1
  elif grep -q FAILED "$work/$name.log"; then
    echo "$name: $(grep -m1 FAILED "$work/$name.log")"
  else
    echo "FAIL: $name: the simulator died without a verdict"
    failed=1
  fi
done
exit "$failed"
