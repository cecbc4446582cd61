# shellcheck shell=bash
# Sourced by the shell tests: a temporary directory, free loopback ports, and one Truss or etcd server at a time.
set -uo pipefail

TRUSS_SOURCE=${TRUSS_SOURCE:-$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)}
TRUSS_BIN=${TRUSS_BIN:-$TRUSS_SOURCE/build/release/bin}
ORACLE=${TRUSS_ORACLE:-$TRUSS_SOURCE/build/oracle/root/usr/bin}
ETCD=$ORACLE/etcd ETCDCTL=$ORACLE/etcdctl
export ETCDCTL_DIAL_TIMEOUT=20s
export GOMAXPROCS=1 # Go programs use less CPU on one thread.
WORK=$(mktemp -d)
SERVER_PID=
trap 'stop_server KILL; rm -rf "$WORK"' EXIT

need_oracle() {
  [ -x "$ETCD" ] && [ -x "$ETCDCTL" ] && return
  echo "SKIPPED: etcd 3.4 is not unpacked in $ORACLE"
  exit 0
}

# soon COMMAND...: repeats the command until it succeeds. Fails after two minutes.
soon() {
  local until=$((SECONDS + 120))
  until "$@"; do
    [ "$SECONDS" -lt "$until" ] || return 1
    sleep 0.1
  done
}

# port_free PORT: succeeds if nothing accepts connections on the port, which is curl's exit code 7.
port_free() {
  curl -s --noproxy '*' --max-time 1 -o /dev/null "http://127.0.0.1:$1"
  [ $? = 7 ]
}

# reserve_ports: locks a block of 100 ports until this script and its servers have exited, so that no other test takes them.
reserve_ports() {
  local directory=/tmp/truss-ports-$UID block lock
  mkdir -p "$directory"
  for block in $(shuf -i 100-209); do
    exec {lock}>"$directory/$block"
    flock -n "$lock" && { FIRST_PORT=$((block * 100)) NEXT_PORT=$((block * 100)); return; }
    exec {lock}>&-
  done
  echo "FAILED: other tests have reserved all ports from 10000 to 20999"
  exit 1
}

# choose_port: sets PORT to the next free port.
choose_port() {
  [ -n "${FIRST_PORT:-}" ] || reserve_ports
  while :; do
    PORT=$NEXT_PORT NEXT_PORT=$((FIRST_PORT + (NEXT_PORT + 1) % 100))
    port_free "$PORT" && return
  done
}

# choose_ports: sets CLIENT_PORT, ENDPOINT and PEER_PORT for the next server.
choose_ports() {
  choose_port
  CLIENT_PORT=$PORT ENDPOINT=127.0.0.1:$PORT
  choose_port
  PEER_PORT=$PORT
}

# http PORT PATH [CURL OPTIONS...]: prints the body of a successful response.
http() { curl -fs --noproxy '*' --max-time 60 "http://127.0.0.1:$1$2" "${@:3}"; }

# is_serving: succeeds when the cluster version is decided and a linearizable read works.
is_serving() {
  [[ $(http "$CLIENT_PORT" /version) == *'"etcdcluster":"3'* ]] && http "$CLIENT_PORT" /v3/kv/range -d '{"key":"AA=="}' >/dev/null
}
has_exited() { ! kill -0 "$SERVER_PID" 2>/dev/null; }
is_serving_or_has_exited() { has_exited || is_serving; }

# start_server etcd|member DATA_DIR [FLAGS...]: returns when the server is serving. A member runs at TRUSS_LEVEL, or at 3.4.
start_server() {
  local command=("$ETCD" --logger zap --log-outputs stderr) client=http://$ENDPOINT peer=http://127.0.0.1:$PEER_PORT
  [ "$1" = etcd ] || command=("$TRUSS_BIN/member" --compat "${TRUSS_LEVEL:-3.4}")
  "${command[@]}" --name s1 --data-dir "$2" --listen-client-urls "$client" --advertise-client-urls "$client" \
    --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" --initial-cluster "s1=$peer" "${@:3}" >"$WORK/$1.log" 2>&1 &
  SERVER_PID=$!
  soon is_serving_or_has_exited && ! has_exited && return
  echo "$1 did not start:"
  tail -n 5 "$WORK/$1.log"
  return 1
}

# stop_server [SIGNAL]
stop_server() {
  [ -n "$SERVER_PID" ] || return 0
  kill -"${1:-TERM}" "$SERVER_PID" 2>/dev/null
  wait "$SERVER_PID" 2>/dev/null
  SERVER_PID=
}

# ctl ARGUMENTS...: runs etcdctl on the server. The timeout is needed because some commands wait forever for a stopped server.
ctl() { timeout 120 "$ETCDCTL" --endpoints "$ENDPOINT" "$@"; }

put() { ctl put "$1" "$2" >/dev/null; }

# hash_kv: prints the hash of all keys at the newest revision.
hash_kv() { http "$PEER_PORT" /members/hashkv -X GET -d '{"revision":0}' | grep -oP '"hash": *"?\K[0-9]+'; }
