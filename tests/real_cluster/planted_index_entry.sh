#!/usr/bin/env bash
# Shows that a wrong entry in an index file stops a move. The shards of a real cluster get a planted mistake: the last
# entry of each index file names a document that does not exist. It is part of `./dev test --long`.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
work=$(mktemp -d)
terrane() { "$work/bin/terrane" "$@" --dir "$work/cluster"; }
trap 'terrane cluster stop >/dev/null || true; rm -rf "$work"' EXIT
fail() { echo "FAIL: $*" >&2; exit 1; }

"$root/dev" build >"$work/build.log" || { tail -20 "$work/build.log"; exit 1; }
cd "$root/build/release"
mkdir "$work/bin"
cp bin/terrane{,-meta,-proxy} "$work/bin"
"$root/tests/support/planting.py" "$root/tests/real_cluster/planted/index_file_names_a_wrong_document.patch" . \
  "$work/bin" "$work" bin/terrane-shard

terrane cluster start --shards 2 --replicas 3 >/dev/null
terrane collection create shop.items --shard-key '{"_id": 1}' >/dev/null
# An empty collection needs no index files, so only the target of the move writes some.
terrane index create shop.items '{"price": 1}' >/dev/null
seq 50000 | sed 's/.*/{"_id": &, "price": &}/' | terrane import shop.items - >/dev/null

owner() { terrane chunk list shop.items | grep -owE 's[12]'; }
source=$(owner)
target=s$((3 - ${source#s}))
if terrane chunk move shop.items --key '{"_id": 1}' --to "$target" --wait 2m >"$work/move.log" 2>&1; then
  fail "the move has ended with a wrong index entry"
fi
grep -m1 'aborted.* an entry for document 50000' "$work/move.log" ||
  fail "the move has stopped for another reason: $(tail -3 "$work/move.log")"
[[ $(owner) == "$source" ]] || fail "the chunk has left $source"
terrane verify shop.items >"$work/verify.log" || fail "the source is damaged: $(cat "$work/verify.log")"
