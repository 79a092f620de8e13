#!/usr/bin/env bash
# Lets Spin explore a model completely.
#   check_model.sh MODEL safe [DEFINE...]       no assertion fails
#   check_model.sh MODEL ends [DEFINE...]       the ltl formula `ends` holds under weak fairness
#   check_model.sh MODEL steps                  the record takes exactly the steps of steps.txt
#   check_model.sh MODEL unsafe|endless DEFINE...   Spin finds the planted mistake
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
model=$1 claim=$2
shift 2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cp "$here/$model.pml" .

defines=("${@/#/-D}") compile=(-DSAFETY) search=()
case $claim in
  ends | endless) defines+=(-DLIVE -DNWRITES=0) compile=(-DNFAIR=4) search=(-a -f) ;;
  steps) defines+=(-DSTEPS -DNWRITES=0) ;;
esac
spin "${defines[@]}" -a "$model.pml" >/dev/null
# Mistakes are found in less time than the optimizer would take; some only if the search begins at the other end.
[[ $claim == unsafe ]] || compile+=(-O1)
if [[ " $* " == *" BACKWARDS "* ]]; then compile+=(-DPERMUTED) search+=(-p_reverse -t_reverse); fi
gcc -w -DCOLLAPSE "${compile[@]}" -o pan pan.c
GLIBC_TUNABLES=glibc.malloc.hugetlb=1 ./pan -E -m1000000 -w24 "${search[@]}" >report
grep -E 'states, stored|errors:|assertion violated|acceptance cycle' report
if grep -qE 'depth too small|out of memory' report; then exit 1; fi
case $claim in
  unsafe) grep -q 'assertion violated' report ;;
  endless) grep -q 'pan:1: acceptance cycle' report ;;
  steps) grep '^step ' report | LC_ALL=C sort | diff "$here/steps.txt" - ;;
  *) grep -q 'errors: 0' report ;;
esac
