#!/usr/bin/env bash
# ./dev lint must fail when a file has a warning: one is planted in a file of each language.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
./dev lint tests/lint/run.sh  # builds the plugin

cat >"$work/planted.h" <<'CODE'
struct Base {
  virtual ~Base() = default;
  virtual int Value() const = 0;
};
struct Derived : Base {
  virtual int Value() const { return 1; }  // says `virtual` where `override` belongs
};
CODE
printf '#include "planted.h"\nint main() { return Derived().Value() - 1; }\n' >"$work/header.cc"
cat "$work/planted.h" >"$work/planted.cc"
echo 'int main() { return Derived().Value() - 1; }' >>"$work/planted.cc"
printf 'def double(value):\n    return 2 * value\n' >"$work/planted.py"
printf '%s\n' '#!/bin/bash' "rm \$1" >"$work/planted.sh"  # $1 is not quoted
# clang-tidy asks this for the compiler's flags.
for name in planted first second third; do
  printf '{"directory": "%s", "file": "%s", "command": "c++ -std=c++23 -o out.o -c %s"}\n' "$work" $name.cc "$work/$name.cc"
done | paste -sd, | sed 's/.*/[&]/' >"$work/compile_commands.json"
cp .clang-tidy "$work/"

declare -A expected=([cc]=modernize-use-override [h]=modernize-use-override [py]=no-untyped-def [sh]=SC2086)
for language in cc h py sh; do
  files=("$work/planted.$language")
  [[ $language == h ]] && files+=("$work/header.cc")  # the header is checked with the file that includes it
  if output=$(tests/lint/run.sh "$work" "${files[@]}" 2>&1); then
    echo "a planted warning in planted.$language passed"
    exit 1
  fi
  [[ $output == *"${expected[$language]}"* ]] || { echo "planted.$language failed for another reason: $output"; exit 1; }
  echo "planted.$language: ${expected[$language]} was found"
done

# A copy of a replica's code must pass, and must fail without its first lock.
replica=src/raft/replication/replica/replica.cc
mkdir "$work/replica"
copy=$work/replica/replica.cc
cp .clang-tidy "$work/replica"
sed "s|$PWD/$replica|$copy|" build/lint/compile_commands.json >"$work/replica/compile_commands.json"
cp "$replica" "$copy"
tests/lint/run.sh "$work/replica" "$copy"
sed -i '0,/const MutexLock lock(mutex());/s///' "$copy"
if output=$(tests/lint/run.sh "$work/replica" "$copy" 2>&1) || [[ $output != *'requires holding mutex'* ]]; then
  echo "lint has not found the access without a lock: $output"
  exit 1
fi
grep -m1 'requires holding mutex' <<<"$output"

for declaration in 'std::mutex mutex_;' 'mutable Mutex mutex_;'; do
  echo "$declaration" >"$work/unchecked.h"
  if tests/lint/locks.py "$work/unchecked.h"; then
    echo "lint has let '$declaration' escape the analysis"
    exit 1
  fi
done

# Three files that can share a translation unit. A wrapper counts the runs of clang-tidy.
printf '#!/bin/sh\necho >>"%s"\nexec "%s" "$@"\n' "$work/runs" "$(command -v clang-tidy-22)" >"$work/clang-tidy-22"
chmod +x "$work/clang-tidy-22"
printf '#pragma once\nnamespace library {\nint Get();\n}\n' >"$work/library.h"
printf '#include "library.h"\nstatic int taken = 1;' >"$work/first.cc"  # no newline at the end
printf '%s\n' '#include "library.h"' 'using library::Get;' 'namespace lib = library;' \
  'int third = Get() + lib::Get();' >"$work/third.cc"

# expect NAME RUNS FINDINGS CODE [HEADER]: with CODE from line 2 of second.cc, lint reports exactly FINDINGS.
expect() {
  local output found runs status=0
  printf '#include "library.h"\n%b\n' "$4" >"$work/second.cc"
  : >"$work/runs"
  output=$(PATH=$work:$PATH tests/lint/run.sh "$work" "$work"/{first,second,third}.cc "${@:5}" 2>&1) || status=$?
  found=$(sed -nE 's|^.*/([^/:]+:[0-9]+):[0-9]+: error: .*\[([a-z-]+).*|\1 \2|p' <<<"$output")
  runs=$(wc -l <"$work/runs")
  if [[ $found != "$3" ]] || ((runs != $2 || status != (${#3} > 0))); then
    echo "$1: expected '$3' in $2 runs, got '$found' in $runs runs with status $status: $output"
    exit 1
  fi
  echo "$1: ok"
}
expect NamesLineInSecondFile 1 'second.cc:2 modernize-use-nullptr' 'int* pointer = 0;'
expect NamesLineInHeader 1 'planted.h:6 modernize-use-override' '#include "planted.h"' "$work/planted.h"
expect IgnoresHeaderThatIsNotNamed 1 '' '#include "planted.h"'
expect ObeysNolint 1 '' 'int* pointer = 0;  // NOLINT(modernize-use-nullptr)'
expect FindsDuplicateInclude 1 'second.cc:2 readability-duplicate-include' '#include "library.h"'
expect FindsUsingThatOnlyLaterFileUses 2 'second.cc:2 misc-unused-using-decls' 'using library::Get;  // Get'
expect FindsAliasThatOnlyLaterFileUses 2 'second.cc:2 misc-unused-alias-decls' 'namespace lib = library;'
expect KeepsMacroFromLaterFile 2 '' '#define third 3'
expect PassesWhenNamesClash 3 '' 'static int taken = 2;'
expect FindsWarningWhenNamesClash 3 'second.cc:2 modernize-use-nullptr' 'static int* taken = 0;'
expect FindsMisuseOfLibraryType 1 'second.cc:3 readability-container-size-empty' \
  '#include <vector>\nbool None(const std::vector<int>& all) { return all.size() == 0; }'
expect FindsLibraryClassInWrongNamespace 1 'second.cc:3 terrane-own-code' \
  '#include <new>\nclass bad_alloc;  // NOLINT(readability-identifier-naming)'
expect FindsCompileError 3 'second.cc:2 clang-diagnostic-error' 'int second = undeclared;'
