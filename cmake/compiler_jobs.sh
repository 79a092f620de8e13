#!/usr/bin/env bash
# Prints how many compilers may run at once: one for each core, as far as each gets 2 GB of memory.
# compiler_jobs.sh [ROOT]: for tests, ROOT stands in for the root of /proc and /sys.
set -euo pipefail
root=${1:-}
readonly BYTES_PER_JOB=2000000000

bytes=$(($(sed -nE 's/^MemAvailable: *([0-9]+) kB$/\1/p' "$root/proc/meminfo") * 1024))

# limit_to FOLDER FILE: in a container, the limit of the cgroup or of one of its parents may be lower.
limit_to() {
  local folder=$1 limit
  while [[ $folder == /sys/fs/cgroup* ]]; do
    limit=$(cat "$root$folder/$2" 2>/dev/null || true)
    if [[ $limit =~ ^[0-9]+$ ]] && ((limit < bytes)); then bytes=$limit; fi
    folder=${folder%/*}
  done
}
while IFS=: read -r _ controllers path; do
  if [[ -z $controllers ]]; then limit_to "/sys/fs/cgroup$path" memory.max; fi
  if [[ $controllers == memory ]]; then limit_to "/sys/fs/cgroup/memory$path" memory.limit_in_bytes; fi
done < <(cat "$root/proc/self/cgroup" 2>/dev/null)

jobs=$((bytes / BYTES_PER_JOB)) cores=$(nproc)
echo $((jobs < 1 ? 1 : jobs < cores ? jobs : cores))
