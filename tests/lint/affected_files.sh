#!/usr/bin/env bash
# With a record of what has passed, tidy.py must check each unit that a change can concern, and no other.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/first/{tests/{lint,build},src/{a/inner,b,c},proto,generated,cmake}
cd "$work/first"
cp "$root"/tests/lint/{*.py,*.cc} tests/lint
cp "$root"/tests/build/*.py tests/build
cp "$root/.clang-tidy" .
touch proto/base.proto generated/api.stubs.h src/a/low.h src/a/inner/part.cc src/b/alone.cc
echo 'import "base.proto";' >proto/api.proto
echo '#include "a/low.h"' >src/a/high.h
echo '#include "high.h"' >src/a/user.cc
echo '#include "api.stubs.h"' >src/c/service.cc
a=src/a/inner/part.cc b=src/b/alone.cc c=src/c/service.cc flags='' headers=none option=--passed=passed

# Prints the first file of each unit that was checked.
lint() {
  local files file
  mapfile -t files < <(find src -name '*.cc')
  for file in "${files[@]}"; do
    printf '{"directory": "%s", "file": "%s", "command": "c++ %s -o %s/CMakeFiles/x.dir/out.o -c %s"}\n' \
      "$PWD" "$file" "-I$PWD/src -I$PWD/generated -DROOT=$PWD $flags" "${file:0:5}" "$file"
  done | paste -sd, | sed 's/.*/[&]/' >compile_commands.json
  { tests/lint/tidy.py "$option" . "$headers" "${files[@]}" || true; } |
    sed -nE 's/^lint: (checked|failed) (\S+).*/\2/p' | LC_ALL=C sort | paste -sd' '
}

# expect NAME CHANGE UNITS, in another checkout
expect() (
  cp -r "$work/first" "$work/$1"
  cd "$work/$1"
  eval "$2"
  found=$(lint)
  [[ $found == "$3" ]] || { echo "$1: expected '$3', got '$found'"; exit 1; }
  echo "$1: ok"
)
expect NamesAllWithoutRecord true "$a $b $c"
lint >/dev/null
expect NamesNothingAfterChangeOfTextOrCmake 'echo >>README.md; echo >>cmake/a.cmake; flags=-O1' ''
expect NamesChangedFile "echo >>$b" "$b"
expect NamesNewFile 'touch src/b/new.cc' "$b"
expect FollowsIncludes 'echo >>src/a/low.h' "$a"
expect FollowsIncludesOfRemovedHeader 'rm src/a/low.h' "$a"
expect FollowsImportsOfProtos 'echo >>proto/base.proto' "$c"
expect NamesNothingAfterCommentInProto "sed -i 's|\$|  // why|' proto/api.proto" ''
expect NamesUnitOfHeaderThatIsNoLongerExempt 'headers=low.h' "$a"
expect NamesAllWithOtherFlags 'flags=-DOTHER' "$a $b $c"
expect NamesAllWithOtherChecks 'echo >>.clang-tidy' "$a $b $c"
expect RecordsOnlyWhatPasses "echo 'int* pointer = 0;' >$b; echo >>$c; lint >/dev/null" "$b"

commit() { git add --all && git -c user.name=test -c user.email=test@localhost commit --quiet --allow-empty --message next; }
git init --quiet
option=--turn
export TERRANE_BASE=HEAD
turns=$(for _ in {1..10}; do commit && lint; done | xargs -n1 | LC_ALL=C sort | paste -sd' ')
[[ $turns == "$a $b $c" ]] || { echo "ten commits have checked '$turns', and not each unit once"; exit 1; }
expect NamesChangesOutOfTurn "echo >>src/a/high.h; echo >>$b; echo >>$c" "$a $b $c"
