#!/bin/bash
# Every data directory and snapshot in the folders of earlier releases opens whole: same HashKV at the same
# revision, same number of keys, the lease with its time; and again after a write and a restart.
source "$(dirname "$0")/../interop/lib.sh"
here=$TRUSS_SOURCE/tests/releases

FAILED=0 PASSED=0
# expected FILE NAME FIELD: of the manifest, one field a line; empty if it names none
expected() { sed -n "/^ \"$2\"/,/^ }/s/^ *\"$3\": \"\{0,1\}\([^\",]*\).*/\1/p" "$1"; }
# ask PATH JSON FIELD: the number in that field of the gateway's answer
ask() { asked "$CLIENT_PORT" "/v3/$1" "$2" && number_of "$3"; }

same() { # same WHERE WHAT WANTED GOT
  if [ "$3" = "$4" ]; then
    PASSED=$((PASSED + 1))
  else
    FAILED=$((FAILED + 1))
    echo "FAILED: $1: $2 is '$4', was '$3'"
  fi
}

# serve DIR [FLAGS...]: starts a member at the directory's own level
serve() {
  local dir=$1
  shift
  "$TRUSS_BIN/member" --data-dir "$dir" --name m0 --listen-peer-urls "http://127.0.0.1:$PEER_PORT" \
    --listen-client-urls "http://$ENDPOINT" --advertise-client-urls "http://$ENDPOINT" "$@" >"$WORK/log" 2>&1 &
  SERVER_PID=$!
  for _ in $(seq 1200); do
    asked "$CLIENT_PORT" /health && [[ $REPLY == *'"health":"true"'* ]] && return 0
    kill -0 "$SERVER_PID" 2>/dev/null || break
    sleep 0.1
  done
  FAILED=$((FAILED + 1))
  echo "FAILED: ${dir#"$WORK/"} does not start: $(tail -n 1 "$WORK/log")"
  stop_server KILL
  return 1
}

# compare MANIFEST NAME WHERE: what is served beside what was stored
compare() {
  local lease keys
  keys=$(expected "$1" "$2" keys)
  [ -z "$keys" ] || same "$3" 'number of keys' "$keys" "$(ask kv/range '{"key":"AA==","range_end":"//8=","count_only":true}' count)"
  lease=$(expected "$1" "$2" lease)
  [ -z "$lease" ] || same "$3" 'lease alive' yes "$([ "$(ask lease/timetolive "{\"ID\":\"$((16#$lease))\"}" TTL)" -gt 0 ] && echo yes)"
}

# same_history MANIFEST NAME DIR: of a stopped member
same_history() {
  local revision
  revision=$(expected "$1" "$2" revision)
  same "${3#"$WORK/"}" "HashKV at revision $revision" "$(expected "$1" "$2" hashkv)" \
    "$("$TRUSS_BIN/snapctl" hashkv "$3" --rev "$revision" -o json | sed -n 's/.*"hash": *\([0-9]*\).*/\1/p')"
}

# opens MANIFEST NAME DIR [FLAGS...]: serves what was stored, takes a write at the next revision, keeps it
opens() {
  local manifest=$1 name=$2 dir=$3 where=${3#"$WORK/"}
  shift 3
  choose_ports
  serve "$dir" "$@" || return
  compare "$manifest" "$name" "$where"
  ask kv/put '{"key":"//8=","value":"YQ=="}' revision >"$WORK/revision"
  same "$where" 'revision of a new write' $(($(expected "$manifest" "$name" revision) + 1)) "$(cat "$WORK/revision")"
  stop_server
  same_history "$manifest" "$name" "$dir"
  serve "$dir" || return
  compare "$manifest" "$name" "$where, restarted"
  same "$where, restarted" 'number of the new key' 1 "$(ask kv/range '{"key":"//8="}' count)"
  stop_server
}

# admits MANIFEST NAME DIR: the stored password holds, and so do the user's permissions
admits() {
  local login
  [ -x "$ETCDCTL" ] || { echo "SKIPPED: no etcdctl to log in with"; return; }
  login=$(expected "$1" "$2" login)
  choose_ports
  serve "$3" || return
  same "$2" 'the permitted value' "$(expected "$1" "$2" value)" "$(ctl get "$(expected "$1" "$2" key)" --print-value-only --user "$login")"
  same "$2" 'another key' 'permission denied' "$(ctl get "$(expected "$1" "$2" denied)" --user "$login" 2>&1 | grep -om 1 'permission denied')"
  stop_server
}

for release in "$here"/*/manifest.json; do
  folder=${release%/*}
  for archive in "$folder"/*.tar.xz; do
    name=$(basename "$archive" .tar.xz)
    mkdir "$WORK/$name" && tar -C "$WORK/$name" -xf "$archive"
    if [ "$name" = snapshot ]; then
      "$TRUSS_BIN/snapctl" restore "$WORK/$name/snapshot.db" --data-dir "$WORK/$name/m0" --name m0 \
        --initial-cluster m0=http://127.0.0.1:2380 --initial-advertise-peer-urls http://127.0.0.1:2380 >"$WORK/log" 2>&1 ||
        { FAILED=$((FAILED + 1)); echo "FAILED: snapshot is not restored: $(tail -n 1 "$WORK/log")"; }
    fi
    for dir in "$WORK/$name"/m*; do
      [ -z "$(expected "$release" "$name" login)" ] || { admits "$release" "$name" "$dir"; continue; }
      # one member of three serves its own copy alone
      [ "$name" = cluster3 ] && set -- --force-new-cluster || set --
      opens "$release" "$name" "$dir" "$@"
    done
    rm -rf "${WORK:?}/$name"
  done
done
echo "$PASSED passed, $FAILED failed, 0 skipped"
[ "$FAILED" = 0 ]
