#!/usr/bin/env bash
# affected.py must name each file that a change can concern, and no other.
set -euo pipefail
affected=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)/affected.py
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
git init -q
mkdir a b
touch a/base.proto a/low.h b/alone.cc .clang-tidy README.md CMakeLists.txt b/CMakeLists.txt
echo 'import "a/base.proto";' >a/api.proto
echo '#include "a/low.h"' >a/high.h
echo '#include "high.h"' >a/user.cc
echo '#include "a/api.grpc.pb.h"' >a/service.cc
git add .
git -c user.name=test -c user.email=test@example.org commit -qm start
all='a/high.h a/low.h a/service.cc a/user.cc b/alone.cc'

# expect NAME CHANGE FILES [COMMIT]
expect() {
  local files found
  eval "$2"
  mapfile -t files < <(find a b -name '*.cc' -o -name '*.h' | LC_ALL=C sort)
  found=$("$affected" "${4:-HEAD}" "${files[@]}" | paste -sd' ')
  [[ $found == "$3" ]] || { echo "$1: expected '$3', got '$found'"; exit 1; }
  echo "$1: ok"
  git checkout -q .
  git clean -qf
}
expect NamesNothingAfterChangeOfText 'echo >>README.md' ''
expect NamesChangedAndNewFiles 'echo >>b/alone.cc; touch b/new.cc' 'b/alone.cc b/new.cc'
expect FollowsIncludes 'echo >>a/low.h' 'a/high.h a/low.h a/user.cc'
expect FollowsIncludesOfRemovedHeader 'rm a/low.h' 'a/high.h a/user.cc'
expect FollowsImportsOfProtos 'echo >>a/base.proto' 'a/service.cc'
expect NamesFolderWithOtherFlags 'echo >>b/CMakeLists.txt' 'b/alone.cc'
expect NamesAllWithOtherFlags 'echo >>CMakeLists.txt' "$all"
expect NamesAllWithOtherChecks 'echo >>.clang-tidy' "$all"
expect NamesAllWhenCommitIsUnknown true "$all" 0123456789abcdef0123456789abcdef01234567
