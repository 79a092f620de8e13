#!/usr/bin/env bash
# On a system without Debian's tools, ./dev must say how to go on.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/bin"
for program in bash dirname sed awk tr; do ln -s "$(command -v "$program")" "$work/bin"; done
echo 'ID="rhel"' >"$work/os-release"
# shellcheck disable=SC2016  # the inner shell expands it
if said=$(unshare --map-root-user --mount bash -c 'mount --bind "$1/os-release" /etc/os-release && PATH=$1/bin ./dev build' - "$work" 2>&1); then
  echo "./dev build has succeeded without any package"
  exit 1
fi
echo "$said"
[[ $said == *"no apt-get"*"debian:12"*"TERRANE_PACKAGES=own ./dev build" ]]
