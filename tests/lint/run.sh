#!/usr/bin/env bash
# ./dev lint: clang-tidy over C++, mypy and flake8 over Python, shellcheck over shell scripts.
#   run.sh BUILD_DIRECTORY [--all | --turn | FILE...]
# Without files: all that git knows, less tests/lint/exempt.txt. Without an option, clang-tidy then leaves out the units that
# have passed with the same inputs (BUILD_DIRECTORY/passed.txt). With --turn, it checks the unchanged units in turns.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
readonly BUILD=$1
shift

# ./dev lint builds these.
options=(--plugin "$PWD/build/lint/tests/lint/libown_code_plugin.so" --precompiled "$PWD/build/lint/tests/lint/headers.pch")
(($#)) || options+=(--passed "$BUILD/passed.txt")
[[ ${1:-} != --turn ]] || options+=(--turn)
if (($#)) && [[ $1 != --all && $1 != --turn ]]; then
  files=("$@")
else
  mapfile -t files < <(git ls-files --cached --others --exclude-standard '*.cc' '*.h' '*.py' '*.sh' dev .ci/run |
    grep -vxFf <(grep -v '^#' tests/lint/exempt.txt))
fi

cpp=() python=() shell=()
for file in "${files[@]}"; do
  [[ -f $file ]] || { echo "lint: no file $file" >&2; exit 2; }
  case "$file" in
    *.cc | *.h) cpp+=("$file") ;;
    *.py) python+=("$file") ;;
    *.sh | dev | .ci/run) shell+=("$file") ;;
    *) echo "lint: $file is neither C++, Python nor a shell script" >&2; exit 2 ;;
  esac
done

failed=0
if ((${#cpp[@]})); then
  # A header is checked together with a source file that includes it. That takes half the time of a run for each.
  declare -A included=()
  for file in "${cpp[@]}"; do
    [[ $file == *.cc ]] || continue
    while read -r name; do
      included[$name]=1
      included[$(dirname "$file")/$name]=1
    done < <(sed -nE 's/^#include "([^"]+)"$/\1/p' "$file")
  done
  inputs=() together=()
  for file in "${cpp[@]}"; do
    name=${file#src/}
    name=${name#tests/}
    if [[ $file == *.h && -n ${included[$name]:-}${included[$file]:-} ]]; then
      together+=("${name//./\\.}")
    else
      inputs+=("$file")
    fi
  done
  headers=$(IFS='|'; echo "${together[*]:-none}")
  tests/lint/tidy.py "${options[@]}" "$BUILD" "(^|/)($headers)\$" "${inputs[@]}" || failed=1
  tests/lint/locks.py "${cpp[@]}" || failed=1
fi
if ((${#python[@]})); then
  flake8 --max-line-length 140 "${python[@]}" || failed=1
  # One folder at a time: scripts of different folders may have the same name.
  while read -r folder; do
    scripts=()
    for file in "${python[@]}"; do
      if [[ $file == "$folder/${file##*/}" || ./$file == "$folder/${file##*/}" ]]; then scripts+=("$file"); fi
    done
    # Some missing stubs are reported all the same, and only for the files that mypy's cache lacks.
    mypy --strict --ignore-missing-imports --disable-error-code import --no-error-summary --cache-dir "$BUILD/mypy" \
      "${scripts[@]}" || failed=1
  done < <(dirname "${python[@]}" | sort -u)
fi
if ((${#shell[@]})); then shellcheck "${shell[@]}" || failed=1; fi

((failed)) && { echo "lint: correct what is named above" >&2; exit 1; }
echo "lint: ${#cpp[@]} C++ files, ${#python[@]} Python and ${#shell[@]} shell scripts are in order"
