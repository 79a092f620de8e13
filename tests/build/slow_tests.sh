#!/usr/bin/env bash
# Prints the lines of slow_tests.txt as one regular expression for ctest.
set -euo pipefail
echo "^($(grep -v -e '^#' -e '^$' "$(dirname "${BASH_SOURCE[0]}")/slow_tests.txt" | paste -sd'|'))\$"
