#!/usr/bin/env bash
# Prints the lines of lists that hold for a release of Debian: names.sh RELEASE LIST...
#
# A line of LIST.txt is one of
#   package            always needed
#   package:command    needed unless that command is there already
#   package 13         needed only in that release
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
release=$1
shift
sed 's/#.*//' "${@/%/.txt}" | awk -v release="$release" 'NF == 1 || (NF == 2 && $2 == release) { print $1 }'
