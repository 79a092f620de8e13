#!/usr/bin/env bash
# Prints the mirror from which this machine gets Debian's packages.
set -euo pipefail
# shellcheck disable=SC2016  # apt expands it
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | sed -n 1p)
[[ -n $mirror ]] || { echo "apt knows no mirror of Debian; run apt-get update" >&2; exit 1; }
echo "$mirror"
