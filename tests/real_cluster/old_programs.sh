#!/usr/bin/env bash
# Puts the programs of a released commit into DIRECTORY, for the tests of upgrades: from the archive of released programs
# if it lies beside the checkout, otherwise built from the history.
#
# usage: old_programs.sh COMMIT DIRECTORY [FURTHER_PROGRAM...]
#
# Without archive and history, as in a source package, DIRECTORY/missing says why, and those tests are skipped.
# In CI that is a failure.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
commit=$1
directory=$(realpath -m "$2")
programs=(terrane-meta terrane-shard terrane-proxy "${@:3}")

missing() {
  echo "$*" | tee "$directory/missing"
  exit 0
}

# The released programs need the libraries of Debian 12.
unpack() {
  local archive=$root/../shared/releases/$commit.tar.xz
  [[ -f $archive ]] && tar -xJf "$archive" -C "$directory" --strip-components=1 && "$directory/terrane-shard" --version
}

build() {
  git -C "$root" cat-file -e "$commit^{commit}" 2>/dev/null ||
    missing "the history of $root lacks commit $commit; use a whole clone"
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  git -C "$root" archive "$commit" | tar -x -C "$work"
  cd "$work"
  # The programs need neither the tests nor their libraries.
  sed -i -E '/add_subdirectory\((tests|bench)\)/d; s/-O2 -g1/-O1 -w/' CMakeLists.txt
  sed -i '/find_package(benchmark/d' cmake/Dependencies.cmake
  # The releases were made with Debian's own compiler and CMake.
  (export PATH=/usr/bin:/bin && unset CC CXX && cmake --preset release && ninja -C build/release -j "$(nproc)" "${programs[@]}") >"$directory/log" 2>&1 ||
    missing "commit $commit does not build on this system: see $directory/log"
  for program in "${programs[@]}"; do
    strip -o "$directory/$program" "build/release/bin/$program"
  done
}

[[ ! -f $directory/done ]] || exit 0
rm -rf "$directory"
mkdir -p "$directory"
unpack || build
touch "$directory/done"
