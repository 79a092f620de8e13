#!/usr/bin/env bash
# Moves a chunk with the archive's programs, in a root that has only glibc 2.34 and the libgcc_s of gcc 11, as RHEL 9 has.
#   old_glibc.sh BUILD_DIRECTORY
# TERRANE_GLIBC names an environment of conda-forge with these. It needs root.
set -euo pipefail
[[ -d ${TERRANE_GLIBC:-} && $EUID == 0 ]] || { echo "this needs root, and glibc 2.34 in TERRANE_GLIBC"; exit 77; }
root=$(mktemp -d)
trap 'rm -rf --one-file-system "$root"' EXIT
mkdir "$root"/{dev,proc,tmp,terrane}
cp -rL "$TERRANE_GLIBC"/*/sysroot/lib64/. "$root/lib64"
cp -L "$TERRANE_GLIBC/lib/libgcc_s.so.1" "$root/lib64"
"$(dirname "${BASH_SOURCE[0]}")/../../packaging/archive.py" "$1" 1.2.3 "$root"
tar -xzf "$root"/*.tar.gz -C "$root/terrane" --strip-components=1

# The mounts and all processes end with the namespaces.
unshare --mount --net --pid --fork --kill-child bash -euo pipefail -s "$root" <<'INSIDE'
root=$1
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
ip link set lo up
terrane() { chroot "$root" /terrane/bin/terrane "$@"; }
prints() { local said; said=$(cat); echo "$said"; grep -qE "$1" <<<"$said"; }

chroot "$root" /lib64/libc.so.6 | prints 'version 2\.34'
terrane serve --dir /tmp/1 --background
terrane serve --dir /tmp/2 --background --listen 127.0.0.1:7421 --join 127.0.0.1:7420 --shard s2
terrane collection create shop.orders --shard-key '{"_id": 1}'
terrane index create shop.orders '{"name": 1}' --collation '{"locale": "sv"}'
terrane insert shop.orders '{"_id": 1, "name": "Åsa"}'
other=$(terrane chunk list shop.orders | grep -qw s2 && echo s1 || echo s2)
terrane chunk move shop.orders --key '{"_id": 1}' --to "$other" --wait
terrane chunk list shop.orders | prints "\\b$other\\b"
terrane find shop.orders '{"_id": 1}' | prints Åsa
terrane check | prints 'no problem found'
# Only some commands open these.
chroot "$root" /lib64/ld-linux-x86-64.so.2 --library-path /terrane/lib \
  --preload 'libcurl.so.4 libmariadb.so.3 libmongoc-1.0.so.0 libpcre2-8.so.0 librdkafka.so.1' /terrane/bin/terrane --version 2>&1 |
  { ! grep -E 'ERROR|not found'; }
INSIDE
