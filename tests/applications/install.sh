#!/usr/bin/env bash
# install.sh DIRECTORY: installs Celery and the packages of package-lock.json there, unless they are there already.
#
# After a change of package.json: npm install --package-lock-only --omit-lockfile-registry-resolved
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
mkdir -p "${1:?usage: install.sh DIRECTORY}"
cd "$1"

is_installed() { [[ -f $1/.installed && $(<"$1/.installed") == "$2" ]]; }

celery=(celery=5.6.3 kombu=5.6.2 pymongo=4.18.2 python=3.12)
if ! is_installed celery "${celery[*]}"; then
  command -v micromamba >/dev/null || { echo "install.sh: Celery comes from conda-forge; install micromamba" >&2; exit 1; }
  rm -rf celery
  micromamba create -q -y -p "$PWD/celery" --override-channels -c conda-forge "${celery[@]}"
  echo "${celery[*]}" >celery/.installed
fi

locked=$(cat "$here"/package{,-lock}.json | sha256sum)
if ! is_installed node_modules "$locked"; then
  cp "$here"/package{,-lock}.json .
  npm ci --ignore-scripts --prefer-offline --no-audit --no-fund --no-update-notifier --loglevel=error
  echo "$locked" >node_modules/.installed
fi
