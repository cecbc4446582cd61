#!/bin/bash
# The published advisories of etcd, GHSA-...: a member keeps what the mend of each promises. Those not asked of it below are
# kept by a unit test, which must still be there.
source "$(dirname "$0")/certificates.sh"
need_oracle

in_unit_tests() {
  cat <<'END'
GHSA-m332-53r6-2w93 tests/wal/damage_test.cc damage that crc and protobuf can't see is refused by meaning
GHSA-65rp-cv85-263x tests/wal/artefact_test.cc writing goes on where a real log ends
GHSA-6jwv-w5xf-7j27 tests/bolt/corrupt_test.cc bolt corrupt: each byte of a file changed in turn
END
}

CASES=0 FAILED=0
# advisory ID PROMISE: what follows is about it
advisory() { ABOUT="$1: $2" CASES=$((CASES + 1)); }
fail() { echo "FAILED: $ABOUT: $*"; FAILED=1; }
# says WORDS COMMAND...: its output has them
says() {
  local said
  said=$("${@:2}" 2>&1)
  [[ $said == *"$1"* ]] || fail "no '$1' from ${*:2}: ${said:0:300}"
}

# send USER PATH BODY [HEADER]: as a user with a token, or as nobody, on descriptor 4
send() {
  local who=
  [ -z "${TOKEN[$1]:-}" ] || who="Authorization: ${TOKEN[$1]}"$'\r\n'
  printf 'POST /v3/%s HTTP/1.0\r\n%s\r\n%sContent-Length: %d\r\n\r\n%s' \
    "$2" "${4:-Host: 127.0.0.1}" "$who" "${#3}" "$3" >&4
}
# json USER PATH BODY [HEADER]: the answer, with its headers
json() {
  local REPLY=''
  {
    send "$@"
    IFS= read -r -d '' -t 60 REPLY <&4
  } 4<>"/dev/tcp/127.0.0.1/${WEB#*:}"
  printf '%s' "$REPLY"
  [[ $REPLY == HTTP/1.?' 200 '* ]]
}
# as USER ARGS...: etcdctl
as() { ctl --user "$1:${PASSWORD[$1]}" "${@:2}"; }
# certified NAME PORT PATH [CURL_ARGS...]: with that client's certificate
certified() {
  curl -s --max-time 10 --cacert "$WORK/ca.pem" --cert "$WORK/$1.pem" --key "$WORK/$1.key" "https://127.0.0.1:$2$3" "${@:4}"
}

# start: every kind of listener there is, with a revocation list for all that speak TLS
start() {
  local flags ports=()
  while [ ${#ports[@]} -lt 6 ]; do choose_port; ports+=("$PORT"); done
  CLIENT_PORT=${ports[0]} PEER_PORT=${ports[1]} ENDPOINT=127.0.0.1:${ports[0]} WEB=127.0.0.1:${ports[2]}
  GRPC_TLS=${ports[3]} WEB_TLS=${ports[4]} METRICS_TLS=${ports[5]}
  mapfile -t flags < <(server_flags "$WORK/data")
  "$TRUSS_BIN/member" "${flags[@]}" --compat 3.6 --log-level debug \
    --listen-client-urls "http://$ENDPOINT,https://127.0.0.1:$GRPC_TLS" \
    --listen-client-http-urls "http://$WEB,https://127.0.0.1:$WEB_TLS" --listen-metrics-urls "https://127.0.0.1:$METRICS_TLS" \
    --cert-file "$WORK/server.pem" --key-file "$WORK/server.key" --trusted-ca-file "$WORK/ca.pem" --client-cert-auth \
    --client-crl-file "$WORK/crl" --listen-peer-urls "https://127.0.0.1:$PEER_PORT" \
    --initial-advertise-peer-urls "https://127.0.0.1:$PEER_PORT" --initial-cluster "s1=https://127.0.0.1:$PEER_PORT" \
    --peer-cert-file "$WORK/server.pem" --peer-key-file "$WORK/server.key" --peer-trusted-ca-file "$WORK/ca.pem" \
    --peer-client-cert-auth --peer-crl-file "$WORK/crl" --host-whitelist 127.0.0.1,db.example --cors http://console.example:8080 \
    >"$WORK/member.log" 2>&1 &
  SERVER_PID=$!
  for _ in $(seq 1200); do
    kill -0 "$SERVER_PID" 2>/dev/null || break
    json nobody kv/range '{"key":"YQ=="}' >/dev/null 2>&1 && return
    sleep 0.1
  done
  echo "FAILED: member does not serve: $(tail -n 3 "$WORK/member.log")"
  exit 1
}

# users: root; alice, who may read and write [b, d) and write w; carol, who has no password. Lease 7 holds a key of root's.
declare -A PASSWORD=([root]=pw-Qx7rootU [alice]=pw-Qx7aliceU [carol]='') TOKEN=()
users() {
  local name path body
  ctl put a secret && ctl user add "root:${PASSWORD[root]}" || return 1
  while read -r path body; do
    json nobody "$path" "$body" || return 1
  done <<END
kv/put {"key":"Yg==","value":"MQ=="}
kv/put {"key":"dw==","value":"c2VjcmV0"}
lease/grant {"ID":7,"TTL":600}
kv/put {"key":"YQ==","value":"c2VjcmV0","lease":7}
auth/user/grant {"user":"root","role":"root"}
auth/user/add {"name":"alice","password":"${PASSWORD[alice]}"}
auth/user/add {"name":"carol","options":{"no_password":true}}
auth/role/add {"name":"r"}
auth/role/grant {"name":"r","perm":{"permType":"READWRITE","key":"Yg==","range_end":"ZA=="}}
auth/role/grant {"name":"r","perm":{"permType":"WRITE","key":"dw=="}}
auth/user/grant {"user":"alice","role":"r"}
auth/enable {}
END
  for name in root alice; do
    [[ $(json nobody auth/authenticate "{\"name\":\"$name\",\"password\":\"${PASSWORD[$name]}\"}") =~ \"token\":\ *\"([^\"]+) ]] || return 1
    TOKEN[$name]=${BASH_REMATCH[1]}
  done
}

# silent PORT: says nothing to a listener that expects TLS; the file named after it is there once the server has hung up
silent() { { timeout 110 cat <"/dev/tcp/127.0.0.1/$1" >/dev/null && : >"$WORK/hung-up-$1"; } 2>/dev/null & }

# first_of_watch BODY: the first answer to alice, of those that never end
first_of_watch() {
  local line=
  {
    send alice watch "$1"
    until [[ $line == '{'* ]]; do IFS= read -r -t 60 line <&4 || break; done
  } 4<>"/dev/tcp/127.0.0.1/${WEB#*:}"
  echo "$line"
}

callers() {
  local nobody='user name is empty' denied='permission denied' call
  advisory GHSA-q8m4-xhhv-38mg 'members, alarms, leases and compactions are for users'
  for call in 'cluster/member/list {}' 'maintenance/alarm {"action":"GET"}' 'maintenance/alarm {"action":"DEACTIVATE","alarm":"NOSPACE"}' \
    'maintenance/status {}' 'lease/grant {"TTL":60}' 'lease/leases {}' 'lease/timetolive {"ID":7}' 'lease/revoke {"ID":7}' 'kv/compaction {"revision":2}'; do
    says "$nobody" json nobody "${call%% *}" "${call#* }"
  done
  says "$denied" json alice kv/compaction '{"revision":2}'
  says "$denied" json alice maintenance/alarm '{"action":"DEACTIVATE","alarm":"NOSPACE"}'
  says '"members"' json alice cluster/member/list '{}'
  says '"revision"' json root kv/compaction '{"revision":2}'

  advisory GHSA-rfx7-8w68-q57q 'a transaction inside another is judged as one by itself'
  says "$denied" json alice kv/txn '{"success":[{"request_txn":{"success":[{"request_put":{"key":"YQ==","value":"eA=="}}]}}]}'
  says "$denied" json alice kv/txn '{"success":[{"request_txn":{"success":[{"request_range":{"key":"YQ=="}}]}}]}'
  says '"succeeded"' json alice kv/txn '{"success":[{"request_txn":{"success":[{"request_put":{"key":"Yg==","value":"eA=="}}]}}]}'

  advisory GHSA-x35m-3gp4-4fh5 'in a transaction, too, old values need the right to read, and a lease that to write all its keys'
  says "$denied" json alice kv/txn '{"success":[{"request_put":{"key":"dw==","value":"eA==","prev_kv":true}}]}'
  says "$denied" json alice kv/txn '{"success":[{"request_put":{"key":"Yg==","value":"eA==","lease":7}}]}'
  says '"succeeded"' json alice kv/txn '{"success":[{"request_put":{"key":"dw==","value":"secret"}}]}'

  advisory GHSA-xg4h-6gfc-h4m8 'a watch from a key on needs the right to all that follows'
  says "$denied" first_of_watch '{"create_request":{"key":"Yg==","range_end":"AA=="}}'
  says "$denied" first_of_watch '{"create_request":{"key":"Yg==","range_end":"ZQ=="}}'
  says '"created":true}}' first_of_watch '{"create_request":{"key":"Yg==","range_end":"ZA=="}}'

  advisory GHSA-3p4g-rcw5-8298 'who may not read the keys of a lease is not told them'
  says "$denied" as alice lease timetolive 7 --keys
  says 'keys([a])' as root lease timetolive 7 --keys
}

logins() {
  advisory GHSA-4993-m7g5-r9hh 'passwords have no least length, as in etcd, but an empty one opens nothing'
  says 'authentication failed' json nobody auth/authenticate '{"name":"carol","password":""}'
  says 'authentication failed' json nobody auth/authenticate '{"name":"alice","password":""}'

  advisory GHSA-vjg6-93fv-qv64 'the log says why somebody without a password was refused'
  says 'password was given for no password user' grep '"user":"carol"' "$WORK/member.log"

  advisory GHSA-h6xx-pmxh-3wgp 'a certificate names the user of a gRPC call, never that of a JSON request'
  says secret timeout 20 "$ETCDCTL" --endpoints "https://127.0.0.1:$GRPC_TLS" --cacert "$WORK/ca.pem" --cert "$WORK/root.pem" --key "$WORK/root.key" get a
  says 'CommonName of client' certified root "$WEB_TLS" /v3/kv/range -d '{"key":"YQ=="}'
}

web() {
  local said
  advisory GHSA-wf43-55jj-vwq8 'plain HTTP under a name that is not listed is refused'
  says 'Host header was unrecognized' json root kv/range '{"key":"YQ=="}' 'Host: rebound.example'
  says '"kvs"' json root kv/range '{"key":"YQ=="}' 'Host: db.example'

  advisory GHSA-5gjm-fj42-x983 'pages of other origins than those listed are let see nothing'
  says 'Access-Control-Allow-Origin: http://console.example:8080' json root kv/range '{"key":"YQ=="}' $'Host: 127.0.0.1\r\nOrigin: http://console.example:8080'
  said=$(json root kv/range '{"key":"YQ=="}' $'Host: 127.0.0.1\r\nOrigin: http://other.example')
  [[ ${said,,} == *access-control* ]] && fail 'another origin is let in'
}

tls() {
  local port name
  advisory GHSA-3wh4-j44w-pg92 'the revocation list counts at every listener'
  for port in "$GRPC_TLS" "$WEB_TLS" "$METRICS_TLS" "$PEER_PORT"; do
    certified good "$port" /version -o "$WORK/answer" || fail "port $port refuses a good certificate: $?"
    certified revoked "$port" /version -o "$WORK/answer" && fail "port $port takes a revoked certificate"
  done
  grep -q 'rejected connection.*revoked' "$WORK/member.log" || fail 'the log says nothing of it'

  advisory GHSA-5x4g-q5rc-36jp 'TLS before 1.2, and ciphers that hide or prove nothing, are off'
  for name in '-tls1_1 -cipher DEFAULT:@SECLEVEL=0' '-tls1_2 -cipher ECDHE-ECDSA-NULL-SHA:@SECLEVEL=0' '-tls1_2 -cipher AECDH-AES128-SHA:@SECLEVEL=0'; do
    # shellcheck disable=SC2086
    greet $name && fail "taken: $name"
  done
  greet -tls1_2 -cipher ECDHE-ECDSA-AES128-GCM-SHA256 || fail 'a good cipher is refused'
}
greet() {
  openssl s_client -connect "127.0.0.1:$WEB_TLS" -cert "$WORK/good.pem" -key "$WORK/good.key" "$@" </dev/null 2>&1 | grep -q 'Cipher is [A-Z]*-'
}

# A gateway looks at nobody's certificate, however its endpoints were found and whenever they change: it passes TLS on, and the
# client sees who is there, for each connection anew.
gateway() {
  local pid id
  choose_port
  advisory GHSA-2xhq-gv6c-p224 'a gateway that is among its own endpoints does not start'
  says 'that the proxy itself listens on' timeout 60 "$TRUSS_BIN/member" gateway start --listen-addr "127.0.0.1:$PORT" \
    --endpoints "127.0.0.1:$WEB_TLS,127.0.0.1:$PORT"
  "$TRUSS_BIN/member" gateway start --listen-addr "127.0.0.1:$PORT" --endpoints "127.0.0.1:$WEB_TLS" >"$WORK/gateway.log" 2>&1 &
  pid=$!
  for id in wr2v-9rpq-c35q j86v-2vjr-fg8f h8g9-6gvh-5mrc; do
    advisory "GHSA-$id" 'who stands behind a gateway is proved to its clients'
    soon certified good "$PORT" /version -o "$WORK/answer" || fail "no answer through the gateway: $(tail -n 1 "$WORK/gateway.log")"
    certified good "$PORT" /version -o "$WORK/answer" --cacert "$WORK/stranger.pem" && fail 'a stranger is taken for the member'
  done
  kill "$pid"
  wait "$pid" 2>/dev/null
}

# shown FILE...: the passwords that stand in them
shown() { grep -a -l -F -e "${PASSWORD[root]}" -e "${PASSWORD[alice]}" "$@"; }

secrets() {
  advisory GHSA-gmph-wf7j-9gcm 'a password that was used is in no log line, metric or page for debugging'
  curl -s --max-time 60 "http://$WEB/{metrics,debug/vars,debug/requests,debug/events,debug/pprof/cmdline}" \
    -H "Authorization: ${TOKEN[root]}" >"$WORK/pages"
  grep -q '^etcd_server_has_leader 1' "$WORK/pages" || fail 'no metrics'
  shown "$WORK/pages" "$WORK/member.log" && fail 'there it is'

  advisory GHSA-528j-9r78-wffx 'passwords are written as hashes alone'
  grep -a -q "$(printf '$2a$04$' | base64 | cut -c 1-9)" "$WORK"/data/member/wal/*.wal || fail 'no hash in the WAL'
  shown -r "$WORK/data" && fail 'there it is'
}

directory() {
  advisory GHSA-chh6-ppwq-jh92 'what a member makes is for its own user alone'
  find "$WORK/data" -perm /077 | grep . && fail 'others may look into these'
}

# refused FLAG: in one line, before anything is made
refused() {
  local flags
  mapfile -t flags < <(server_flags "$WORK/none")
  timeout 10 "$TRUSS_BIN/member" "${flags[@]}" "$1" >"$WORK/said" 2>&1
  [[ $? == [12] && $(wc -l <"$WORK/said") == 1 && ! -e $WORK/none ]] || fail "$1: $(cat "$WORK/said")"
}

numbers() {
  advisory GHSA-9gp7-6833-wv89 'sizes and counts below zero are refused'
  refused --snapshot-count=-1
  refused --max-request-bytes=-1
  refused --max-wals=-1
  advisory GHSA-pm3m-32r3-7mfh 'so is a retention below zero'
  refused --auto-compaction-retention=-1
}

# A frame is its record's length in 8 bytes and the record, filled up to 8; byte 9 is the record's type.
forged() {
  local log=$WORK/data/member/wal/0000000000000000-0000000000000000.wal flags offset=0 records=0 before bytes
  advisory GHSA-p4g4-wgrh-qrg2 'a WAL record that claims 2^56 bytes is refused, and named'
  read -r -d '' -a bytes < <(od -An -v -tu1 -N 65536 "$log")
  until [ $((records++)) -gt 9 ] && [ "${bytes[offset + 9]}" -eq 2 ]; do # an entry
    offset=$((offset + 8 + (bytes[offset] + 256 * bytes[offset + 1] + 7) / 8 * 8))
  done
  printf '\377\377\377\377\377\377\377\000' | dd of="$log" bs=1 seek="$offset" conv=notrunc status=none
  before=$(cksum "$log")
  says "\"offset\":$offset" "$TRUSS_BIN/walctl" verify -o json "$WORK/data"
  mapfile -t flags < <(server_flags "$WORK/data")
  timeout 20 "$TRUSS_BIN/member" "${flags[@]}" --compat 3.6 --log-level error >"$WORK/said" 2>&1
  [[ $? == 1 && $(wc -l <"$WORK/said") == 1 ]] && grep -q "${log##*/}.*offsets $offset " "$WORK/said" || fail "$(cat "$WORK/said")"
  [ "$(cksum "$log")" = "$before" ] || fail 'the log was changed'
}

while read -r id file name; do
  advisory "$id" "$name"
  tr -d '\n' <"$TRUSS_SOURCE/$file" | grep -qF "TEST_CASE(\"$name\")" || fail "$file has no such test any more"
done < <(in_unit_tests)
authority ca && authority stranger && certificate good ca 1 IP:127.0.0.1 && certificate root ca 1 DNS:root && certificate revoked ca 1 IP:127.0.0.1 &&
  revoke crl ca revoked || { echo "FAILED: openssl makes no certificates"; exit 1; }
serve good
start
silent "$GRPC_TLS"
silent "$PEER_PORT"
users >"$WORK/users" 2>&1 || { echo "FAILED: no users: $(tail -n 3 "$WORK/users")"; exit 1; }
callers
logins
web
tls
gateway
secrets
directory
numbers
advisory GHSA-6vch-q96h-7gc3 'who connects by TLS and says nothing is hung up on'
soon [ -e "$WORK/hung-up-$GRPC_TLS" ] || fail 'not by the listener for clients'
soon [ -e "$WORK/hung-up-$PEER_PORT" ] || fail 'not by the listener for members'
stop_server
forged
[ "$FAILED" -eq 0 ] && echo "$CASES promises kept"
exit "$FAILED"
