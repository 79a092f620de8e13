#!/usr/bin/env bash
# ./dev package: makes the Debian packages and the archive of a finished build.
#   packages.sh BUILD_DIRECTORY OUTPUT_DIRECTORY
set -euo pipefail
readonly BUILD=$1 OUTPUT=$2

version=$(sed -n 's/^CMAKE_PROJECT_VERSION:STATIC=//p' "$BUILD/CMakeCache.txt")
# 0.1.0~git20260102.030405 is older than 0.1.0 for apt. Without git, this is an unpacked release.
if committed=$(TZ=UTC git log -1 --date=format-local:%Y%m%d.%H%M%S --format=%cd 2>/dev/null) &&
  ! git tag --points-at HEAD | grep -qxF "v$version"; then
  version+="~git$committed"
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cpack --config "$BUILD/CPackConfig.cmake" -R "$version" -B "$work" >"$work/log" 2>&1 || { cat "$work/log" >&2; exit 1; }
mkdir -p "$OUTPUT"
rm -f "$OUTPUT"/terrane_*.deb "$OUTPUT"/libterrane-dev_*.deb "$OUTPUT"/terrane-*-linux-*.tar.gz
mv "$work"/*.deb "$OUTPUT"
"$(dirname "${BASH_SOURCE[0]}")/archive.py" "$BUILD" "$version" "$OUTPUT"
ls -sh "$OUTPUT"/*"$version"*
