#!/bin/bash
# clients.sh [LANGUAGE...]: the clients of docs/guides/connect-clients.md as they stand there, but for the port. Needs their registries.
source "$(dirname "$0")/../scripts/lib.sh"
source "$(dirname "$0")/../scripts/checks.sh"
need_oracle
unset GOMAXPROCS
declare -A tools=([go]=go [python]=python3 [java]=mvn [node]=npm [rust]=cargo)
[ $# -gt 0 ] || set -- "${!tools[@]}"

greets() (
  mkdir "$WORK/$1" && cd "$WORK/$1" && ctl del greeting || exit 1
  said=$(timeout 900 bash -ec "$(block guides/connect-clients "$1" | sed "s/2379/$CLIENT_PORT/")") && [ "$said" = hello ] &&
    says hello ctl get greeting
)

choose_ports
TRUSS_LEVEL=3.6 start_server member "$WORK/data" || exit 1
for language; do
  command -v "${tools[$language]}" >/dev/null || { echo "SKIPPED: no ${tools[$language]} for a client"; continue; }
  check "$language" greets "$language"
done
finish
