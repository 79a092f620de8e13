#!/usr/bin/env bash
# The entry point of the image. It takes the commands of `terrane`, and what MongoDB's image takes.
set -euo pipefail
shopt -s nullglob

readonly DATA=/data SCRIPTS=/docker-entrypoint-initdb.d INIT_PORT=27017

die() {
  echo "error: $*" >&2
  exit 1
}

# Prints a value of mongod's configuration.
option() { sed -n "s/^  $1: \"\(.*\)\"$/\1/p" <<<"$configuration"; }

# Scripts expect the variables themselves.
read_secrets() {
  local name file
  for name in MONGO_INITDB_ROOT_USERNAME MONGO_INITDB_ROOT_PASSWORD; do
    file=${name}_FILE
    if [[ -n ${!file:-} ]]; then export "$name=$(<"${!file}")"; fi
    unset "$file"
  done
}

run_scripts() (
  read_secrets
  export MONGO_INITDB_DATABASE=${MONGO_INITDB_DATABASE:-test}
  mongo=(mongosh --host 127.0.0.1 --port "$INIT_PORT" --quiet) # scripts for MongoDB's image use this name
  for script in "$SCRIPTS"/*; do
    if [[ $script == *.sh ]]; then
      echo "running $script"
      # shellcheck source=/dev/null
      (source "$script")
    elif [[ $script == *.js ]]; then
      echo "running $script"
      "${mongo[@]}" "$MONGO_INITDB_DATABASE" "$script"
    else
      echo "not running $script: its name ends with neither .sh nor .js"
    fi
  done
)

# Runs the scripts on a server that only this container reaches.
initialize() {
  local unfinished=$dbpath/init-scripts-unfinished files=("$SCRIPTS"/*) script
  [[ ! -e $unfinished ]] || die "the init scripts did not finish. Empty $dbpath to run them again, or remove $unfinished"
  [[ ! -e $SCRIPTS || -r $SCRIPTS ]] || die "user $UID may not read $SCRIPTS"
  ((${#files[@]} > 0)) || return 0
  if [[ -e $dbpath/node ]]; then
    echo "not running the scripts in $SCRIPTS: $dbpath has a database already"
    return
  fi
  for script in "$SCRIPTS"/*.js; do
    command -v mongosh >/dev/null || die "$script needs mongosh, which this image lacks. Add it to the image, or remove the script"
  done
  NOTIFY_SOCKET='' terrane-mongod --initializing --dbpath "$dbpath" --port "$INIT_PORT" --fork --logpath "$dbpath/init.log"
  trap 'terrane-mongod --dbpath "$dbpath" --shutdown' EXIT
  touch "$unfinished"
  run_scripts
  trap - EXIT
  terrane-mongod --dbpath "$dbpath" --shutdown
  rm "$unfinished"
}

run_mongod() {
  if [[ " $* " =~ \ (--help|-h|--version|--shutdown|--outputConfig)\  ]]; then exec terrane-mongod "$@"; fi
  configuration=$(terrane-mongod "$@" --outputConfig)
  [[ -n $(option bindIp) ]] || set -- "$@" --bind_ip_all
  dbpath=$(option dbPath)
  if [[ -z $dbpath ]]; then
    dbpath=$DATA/db
    mkdir -p "$dbpath"
    set -- "$@" --dbpath "$dbpath"
  fi
  initialize
  exec terrane-mongod "$@"
}

run_terrane() {
  local files=("$SCRIPTS"/*)
  if [[ $1 == serve ]] && ((${#files[@]} > 0)); then
    [[ -e $DATA/node ]] || die "terrane serve does not run the scripts in $SCRIPTS; use the command mongod"
    echo "not running the scripts in $SCRIPTS: $DATA has a database already"
  fi
  exec terrane "$@"
}

has_root() { [[ -n ${MONGO_INITDB_ROOT_PASSWORD:-}${MONGO_INITDB_ROOT_PASSWORD_FILE:-} ]]; }

is_set_up_for_mongodb() {
  local files=("$DATA"/db/*)
  has_root || [[ -e $SCRIPTS ]] || ((${#files[@]} > 0)) || mountpoint -q "$DATA/db"
}

first=${1:-}
case ${first%%=*} in
  "")
    if [[ ! -e $DATA/node ]] && is_set_up_for_mongodb; then run_mongod; fi
    # Without TLS, whoever reaches this port can pose as a node, and needs no password.
    if has_root; then host=127.0.0.1; else host=0.0.0.0; fi
    run_terrane serve --dir "$DATA" --listen "$host:7420" --mongo-listen 0.0.0.0:27017 --insecure
    ;;
  mongod | */mongod | terrane-mongod) run_mongod "${@:2}" ;;
  -h | --help | --version | --proxy | --dir | --tls-* | --user | --password-file | --deadline | --json) run_terrane "$@" ;;
  -*) run_mongod "$@" ;;
  bash | sh | mongosh | /*) exec "$@" ;;
  *) run_terrane "$@" ;;
esac
