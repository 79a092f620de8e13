#!/usr/bin/env bash
# Shows that the simulation of the whole system can fail. Each patch in planted_system/ has one mistake, which must be
# found within SEEDS seeds. It is part of `./dev test --long`.
#
# Only copies of the patched files are compiled, and linked ahead of the release build's libraries. So a patch may change
# only .cc files.
#
# usage: planted_system.sh [PATCH...]    environment: SEEDS (3000), WORK (a temporary directory; kept if it is given)
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
seeds=${SEEDS:-3000}
work=$(realpath "${WORK:-$(mktemp -d)}")
[[ -n ${WORK:-} ]] || trap 'rm -rf "$work"' EXIT
export GIT_CEILING_DIRECTORIES=$work
# The last one belongs to tests/mutation/traps.py, and lies in the path of requests.
[[ $# != 0 ]] || set -- "$root"/tests/simulation/planted_system/*.patch "$root/tests/mutation/traps/T20_update_does_not_ask.patch"
mapfile -t patches < <(realpath "$@")

mkdir -p "$work"
"$root/dev" build system_simulate >"$work/build.log" || { tail -20 "$work/build.log"; exit 1; }
cd "$root/build/release"
ninja -t commands system_simulate >"$work/commands"
link=$(tail -1 "$work/commands")
declare -A recompiled

# compile COMMAND SOURCE OBJECT FLAGS: with the compiler and the options of one of ninja's commands.
compile() {
  eval "${1%% -MD *} -g0 -w $4 -c '$2' -o '$3'"
}

# build PATCH DIRECTORY
build() {
  local files file folder unit command library patched="" libraries=""
  mapfile -t files < <(sed -n 's|^+++ b/||p' "$1")
  (cd "$root" && cp --parents -t "$2" "${files[@]}" && cd "$2" && git apply "$1") || return
  for file in "${files[@]}"; do
    if ! command=$(grep -m1 -- " -c .*/$file$" "$work/commands"); then
      # The library is one compilation unit, so its other files may have inlined the correct code. -fPIC forbids that.
      folder=$(cut -d/ -f1,2 <<<"$file")
      unit=$(grep -rlF --include='*_cxx.cxx' "/$file\"" "$folder/CMakeFiles") || return
      command=$(grep -m1 -- " -c .*/$unit$" "$work/commands") || return
      library=$work/${unit//\//_}.o
      [[ -n ${recompiled[$library]:-} ]] || compile "$command" "${command##* -c }" "$library" "-O1 -fPIC" || return
      recompiled[$library]=yes
      [[ $libraries == *"$library"* ]] || libraries+=" '$library'"
    fi
    compile "$command" "$2/$file" "$2/$file.o" -O1 || return
    patched+=" '$2/$file.o'"
  done
  eval "${link/ -o bin\/system_simulate/ -Wl,--allow-multiple-definition $patched $libraries -o \'$2/simulate\'}"
}

failed=0
for patch in "${patches[@]}"; do
  name=$(basename "$patch" .patch)
  mkdir -p "$work/$name"
  if ! build "$patch" "$work/$name"; then
    echo "FAIL: $name: does not build"
    failed=1
  elif timeout 900 "$work/$name/simulate" --seeds "$seeds" >"$work/$name.log" 2>&1; then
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
