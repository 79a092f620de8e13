#!/usr/bin/env bash
# Copies this machine's GCC and CMake into the root of a new Debian, whose own are too old: lend_tools.sh ROOT
# Each must have a folder of its own, such as one below /opt. In the root, /usr/local/bin has their commands.
set -euo pipefail
root=$1
compiler=$(realpath "$(g++ -print-prog-name=cc1plus)")
cmake=$(realpath "$(command -v cmake)")
for folder in "${compiler%/libexec/*}" "${cmake%/bin/*}"; do
  [[ -d $folder && $folder != /usr ]] || { echo "lend_tools.sh: $folder is no folder of GCC or CMake alone" >&2; exit 1; }
  cp -a --parents "$folder" "$root"
done
for name in cc c++ gcc g++ cmake cpack ctest; do
  program=$(command -v "$name")
  if [[ -L $program ]]; then ln -sf "$(realpath "$program")" "$root/usr/local/bin/$name"; else cp "$program" "$root/usr/local/bin"; fi
done
dirname "$(realpath "$(g++ -print-file-name=libstdc++.so.6)")" >"$root/etc/ld.so.conf.d/00-gcc.conf"
ldconfig -r "$root"
