#!/usr/bin/env bash
# install.sh DIRECTORY: installs the packages of package-lock.json there, unless they are there already.
#
# mongodb-oldest is the first release on npm that sends OP_MSG, which MongoDB 7 demands.
# After a change of package.json: npm install --package-lock-only --omit-lockfile-registry-resolved
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
mkdir -p "${1:?usage: install.sh DIRECTORY}"
cd "$1"
wanted=$(cat "$here"/package{,-lock}.json | sha256sum)
[[ -f node_modules/.installed && $(<node_modules/.installed) == "$wanted" ]] && exit 0
cp "$here"/package{,-lock}.json .
# Install scripts would download native code for Kerberos and encryption, which no test uses.
npm ci --ignore-scripts --prefer-offline --no-audit --no-fund --no-update-notifier --loglevel=error
echo "$wanted" >node_modules/.installed
