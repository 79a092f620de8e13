#!/usr/bin/env bash
# Fails if a planted mistake no longer fits the code. The tools that use these patches take too long for every test run.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
failed=0
for patch in tests/mutation/traps/*.patch tests/simulation/planted*/*.patch tests/{compare,storage/planner,soak,real_cluster}/planted/*.patch; do
  grep -q '^+++ ' "$patch" || continue  # it names a patch in another folder
  git apply --check "$patch" || { echo "update $patch"; failed=1; }
done
exit "$failed"
