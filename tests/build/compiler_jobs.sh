#!/usr/bin/env bash
# The build must start no more compilers than cores and memory allow.
set -euo pipefail
count=$(dirname "${BASH_SOURCE[0]}")/../../cmake/compiler_jobs.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/{proc/self,sys/fs/cgroup/{ci/job,memory}}

# expect JOBS CORES AVAILABLE_GB
expect() {
  echo "MemAvailable:   $(($3 * 1000 * 1000)) kB" >"$work/proc/meminfo"
  local found
  found=$(OMP_NUM_THREADS=$2 "$count" "$work")  # nproc obeys this variable
  [[ $found == "$1" ]] || { echo "$2 cores and $3 GB: expected $1 jobs, got $found"; exit 1; }
}
expect 32 32 128
expect 4 32 8
expect 1 2 1

echo '0::/ci/job' >"$work/proc/self/cgroup"
echo max >"$work/sys/fs/cgroup/ci/job/memory.max"
expect 32 32 128
echo 6000000000 >"$work/sys/fs/cgroup/ci/memory.max"
expect 3 32 128

echo '4:memory:/docker/abc' >"$work/proc/self/cgroup"
echo 4000000000 >"$work/sys/fs/cgroup/memory/memory.limit_in_bytes"
expect 2 32 128
