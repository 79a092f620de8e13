#!/usr/bin/env bash
# Builds Terrane for arm64 on Debian 13, and tests it under emulation: arm64.sh PROGRAMS DIRECTORY
#   PROGRAMS    those of this machine, an x86-64. A chunk moves from them to a node of arm64, and back.
#   DIRECTORY   gets a Debian 13 with a cross compiler, and the build. A later run builds only what has changed.
# It needs root and mmdebstrap.
set -euo pipefail
programs=$(realpath "$1")
root=$(realpath -m "$2")
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

if [[ ! -f $root/installed ]]; then
  # Libraries are those of arm64, and tools those of this machine.
  packages=$({ packages/names.sh 13 build; echo libgtest-dev; echo libgmock-dev; } |
    sed -E '/^(rapidjson|libcli11)-dev$/! s/-dev$/&:arm64/' | paste -sd,)
  rm -rf --one-file-system "$root"
  mmdebstrap --quiet --variant=minbase --architectures=amd64,arm64 --include="g++-aarch64-linux-gnu,pkgconf:arm64,qemu-user,$packages" \
    trixie "$root" "$(tests/build/debian_mirror.sh)"
  tests/build/lend_tools.sh "$root"
  mkdir "$root"/{terrane,build}
  touch "$root/installed"
fi

# The mounts and all processes end with the namespaces.
unshare --mount --net --pid --fork --kill-child --mount-proc bash -euo pipefail -s "$root" "$programs" <<'INSIDE'
root=$1 terrane=$2/terrane
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
mount --rbind /sys "$root/sys"
mount --bind -o ro . "$root/terrane"
ip link set lo up
inside() { env -i HOME=/root PATH=/usr/local/bin:/usr/bin "$(command -v chroot)" "$root" "$@" </dev/null; }
prints() { local said; said=$(cat); echo "$said"; grep -qE "$1" <<<"$said"; }

# Debian has no newer cross compiler.
inside cmake -S /terrane -B /build -G Ninja -DCMAKE_BUILD_TYPE=Release -DTERRANE_OLDEST_GCC=14 \
  -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64 -DCMAKE_CROSSCOMPILING_EMULATOR=qemu-aarch64 \
  -DCMAKE_C_COMPILER=aarch64-linux-gnu-gcc -DCMAKE_CXX_COMPILER=aarch64-linux-gnu-g++ \
  -DPKG_CONFIG_EXECUTABLE=/usr/bin/aarch64-linux-gnu-pkg-config
inside ninja -C /build -j "$(cmake/compiler_jobs.sh)" -k 0 installed document_test storage_test geo_test
for folder in document storage geo; do
  inside qemu-aarch64 "/build/tests/bin/${folder}_test" --gtest_brief=1
done

work=$(mktemp -d "$root/tmp/nodes.XXXXXX")
trap 'rm -rf "$work"' EXIT
"$terrane" serve --dir "$work/1" --background
"$terrane" collection create shop.orders --shard-key '{"_id": 1}'
"$terrane" index create shop.orders '{"name": 1, "price": -1}'
for id in $(seq 2000); do
  echo "{\"_id\": $id, \"name\": \"Åsa $id\", \"weight\": -$id.1, \"price\": {\"\$numberDecimal\": \"$id.50\"}}"
done >"$work/orders.jsonl"
"$terrane" import shop.orders "$work/orders.jsonl"
inside qemu-aarch64 /build/bin/terrane-node --dir "${work#"$root"}/2" --listen 127.0.0.1:7421 --join 127.0.0.1:7420 --shard s2 \
  --mongo-listen off --http-listen off --log-level warn &
until "$terrane" shard list | grep -q '^s2 .*7421'; do
  kill -0 $!
  sleep 1
done

"$terrane" chunk move shop.orders --key '{"_id": 1}' --to s2 --wait | prints '2000 on the target, sums equal'
"$terrane" update shop.orders '{}' '{"$mul": {"price": {"$numberDecimal": "1.1"}}}' --multi --deadline 2m
"$terrane" check --deadline 2m | prints 'no problem found'
"$terrane" chunk move shop.orders --key '{"_id": 1}' --to s1 --wait | prints '2000 on the target, sums equal'
"$terrane" find shop.orders '{"name": "Åsa 7"}' | prints '"8\.250"'
"$terrane" check | prints 'no problem found'
INSIDE
