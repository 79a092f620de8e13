#!/usr/bin/env bash
# Runs both commands of the README in a clone of HEAD, on a new, minimal Debian: fresh_debian.sh CODENAME
# That finds a package which no list names. It needs root and mmdebstrap.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
mirror=$(tests/build/debian_mirror.sh)
root=$(mktemp -d)
trap 'rm -rf --one-file-system "$root"' EXIT
mmdebstrap --quiet --variant=minbase "$1" "$root" "$mirror"
tests/build/lend_tools.sh "$root"
cp /etc/hosts "$root/etc"
git clone --quiet --no-hardlinks . "$root/terrane"
# The mounts and all processes end with the namespaces.
unshare --mount --pid --fork --kill-child bash -es "$root" <<'INSIDE'
mount --bind "$1" "$1"
mount -t proc proc "$1/proc"
mount --rbind /dev "$1/dev"
mount --rbind /sys "$1/sys"
env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin chroot "$1" bash -ec 'cd /terrane; time ./dev demo --quick; time ./dev test' </dev/null
INSIDE
