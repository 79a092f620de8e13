#!/usr/bin/env bash
# Shows that the soak finds mistakes in a shard or a proxy. The first line of each patch in planted/ names the check that must fail.
# It is part of `./dev test --long`.
#
# usage: planted.sh [PATCH...]    environment: TRAFFIC (90 seconds)
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
[[ $# != 0 ]] || set -- "$root"/tests/soak/planted/*.patch
mapfile -t patches < <(realpath "$@")

"$root/dev" build >"$work/build.log" || { tail -20 "$work/build.log"; exit 1; }
cd "$root/build/release"

failed=0
for patch in "${patches[@]}"; do
  name=$(basename "$patch" .patch)
  check=$(sed -n '1s/^check: //p' "$patch")
  mkdir "$work/$name"
  cp bin/terrane{,-meta} "$work/$name"
  "$root/tests/support/planting.py" "$patch" . "$work/$name" "$work" bin/terrane-{proxy,shard}
  /usr/bin/python3 -B "$root/tests/soak/soak.py" --terrane "$work/$name/terrane" --seconds "${TRAFFIC:-90}" --dir "$work" \
    --faults >"$work/$name.log" 2>&1 || true
  if finding=$(grep -m1 " s $check: " "$work/$name.log"); then
    echo "$name: $finding"
  else
    echo "FAIL: $name: the check '$check' has found nothing. $(tail -1 "$work/$name.log")"
    failed=1
  fi
done
exit "$failed"
