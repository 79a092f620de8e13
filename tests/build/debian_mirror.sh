#!/usr/bin/env bash
# Prints the mirror from which this machine gets Debian's packages: debian_mirror.sh [Debian-Security]
set -euo pipefail
# shellcheck disable=SC2016  # apt expands it
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' "Label: ${1:-Debian}" | sed -n 1p)
[[ -n $mirror ]] || { echo "apt knows no mirror of ${1:-Debian}; run apt-get update" >&2; exit 1; }
echo "$mirror"
