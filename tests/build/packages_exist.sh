#!/usr/bin/env bash
# An empty Debian must be able to install all lists of packages/ together: packages_exist.sh RELEASE CODENAME
# apt only simulates that, in a temporary directory, so this needs no root.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
mirror=$(tests/build/debian_mirror.sh)
security=$(tests/build/debian_mirror.sh Debian-Security)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"
mkdir -p "$work"/{lists/partial,empty}
touch "$work/status"
# Debian 12 has clang 22 only among its security updates.
printf 'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] %s %s main\n' "$mirror" "$2" "$security" "$2-security" \
  >"$work/sources.list"
apt=(apt-get -qq -o "Dir::State=$work" -o "Dir::State::status=$work/status" -o "Dir::Cache=$work"
  -o "Dir::Etc::sourcelist=$work/sources.list" -o "Dir::Etc::sourceparts=$work/empty" -o "Dir::Etc::preferencesparts=$work/empty"
  -o Acquire::Languages=none -o Acquire::Retries=3)
"${apt[@]}" update --error-on=any

mapfile -t lists < <(basename -s .txt packages/*.txt)
mapfile -t packages < <(packages/names.sh "$1" "${lists[@]}" | sed 's/:.*//')
"${apt[@]}" install --simulate --no-install-recommends "${packages[@]}" >"$work/plan"
# apt also accepts a name that another package provides, but ./dev would never see that one as installed.
for package in "${packages[@]}"; do
  grep -qF "Inst $package " "$work/plan" || { echo "Debian $1 has no package $package"; exit 1; }
done
echo "Debian $1 has all ${#packages[@]} packages"
