#!/bin/bash
# A name that DNS gives no answer for, or one with dead addresses, stops nobody else: members (real etcd first), proxies, tools,
# signals; and `member add` names it. In a network of its own, where the only name server is name_server.py.
if [ -z "${OWN_NETWORK-}" ]; then
  unshare -rmn ip link show >/dev/null 2>&1 || { echo 'SKIPPED: no network namespaces here'; exit 0; }
  exec env OWN_NETWORK=1 unshare -rmn "$0" "$@"
fi
source "$(dirname "$0")/lib.sh"
need_oracle
command -v python3 >/dev/null || { echo 'SKIPPED: no python3'; exit 0; }
ip link set lo up
# Whoever waits for the C library's resolver waits 150 s.
printf 'nameserver 127.0.0.1\noptions timeout:30 attempts:5\n' >"$WORK/resolv.conf"
printf '%s\n' '127.0.0.1 localhost' '::1 several.test' '127.0.0.3 several.test' '127.0.0.2 several.test' >"$WORK/hosts"
for file in resolv.conf hosts; do
  mount --bind "$WORK/$file" "/etc/$file" 2>/dev/null || { echo "SKIPPED: can't mount in a namespace"; exit 0; }
done
python3 "$TRUSS_SOURCE/tests/interop/name_server.py" >"$WORK/names" &
HELPERS=($!)
disown
trap 'kill "${HELPERS[@]}"; kill_all; rm -rf "$WORK"' EXIT
soon grep -q ready "$WORK/names"

# two_of_three KIND: the name of the first is dead
two_of_three() {
  local i
  kill_all
  CLUSTERS=$((CLUSTERS + 1)) INITIAL=m0=http://dead.example.test:2380 INITIAL_STATE=new
  for i in 1 2; do
    place $i "$1"
    INITIAL+=,m$i=${PEER_URL[$i]/127.0.0.1/m$i.example.test}
  done
  for i in 1 2; do
    launch $i --initial-advertise-peer-urls "${PEER_URL[$i]/127.0.0.1/m$i.example.test}" \
      --listen-client-urls "http://${ENDPOINTS[$i]},http://127.0.0.2:${ENDPOINTS[$i]##*:}"
  done
  serves 1 60 && serves 2 60
}

# proxy N KIND ENDPOINTS: starts one at the members' port of 127.0.1.N
proxy() {
  "$TRUSS_BIN/member" "$2" start --listen-addr "127.0.1.$1:$SERVED" --endpoints "$3" >"$WORK/proxy$1.log" 2>&1 &
  PID[10 + $1]=$!
}
through() { "$ETCDCTL" --endpoints "127.0.1.$1:$SERVED" --command-timeout 60s put through "$1"; }

# silence ADDRESS: a listener whose queue is full, so that the kernel answers no further caller
silence() {
  python3 -c 'import socket, sys, time
where = (sys.argv[1], int(sys.argv[2]))
both = socket.create_server(where, backlog=0), socket.create_connection(where)
print("ready", flush=True)
time.sleep(900)' "$1" "$SERVED" >"$WORK/silent" &
  HELPERS+=($!)
  disown
  soon grep -q ready "$WORK/silent"
}

saves() { timeout 60 "$TRUSS_BIN/snapctl" save "$WORK/$RANDOM.db" --endpoints "$@"; }

# ends_at_signal DOMAIN WORDS...: while it waits for the SRV records there
ends_at_signal() {
  "$TRUSS_BIN/member" "${@:2}" --discovery-srv "$1" &
  PID[9]=$!
  soon grep -q "$1" "$WORK/names" && kill -TERM "${PID[9]}"
  wait "${PID[9]}"
  local code=$?
  PID[9]=
  [ "$code" = 143 ]
}

expect "real etcd: two of three elect a leader" two_of_three real
expect "ours: two of three elect a leader" two_of_three ours || exit 1
SERVED=${ENDPOINTS[1]##*:}
proxy 1 gateway "dead.example.test:$SERVED,m1.example.test:$SERVED"
proxy 2 grpc-proxy "dead.example.test:$SERVED,m1.example.test:$SERVED"
expect "snapctl gives up at its limit" refused 'dead.example.test.*(timeout|deadline)' saves "dead.example.test:$SERVED" --dial-timeout 500ms
expect "addresses that refuse are passed over" saves "several.test:$SERVED"
silence 127.0.0.3
expect "so is one that is silent" saves "several.test:$SERVED"
expect "SIGTERM ends a member's discovery" ends_at_signal dead1.test --data-dir "$WORK/discovering"
expect "and a gateway's" ends_at_signal dead2.test gateway start
expect "the gateway serves" through 1
expect "the gRPC proxy serves" through 2

add() { at 1 --command-timeout 15s member add m2 --peer-urls "$@"; }
new_cluster ours || exit 1
expect "member add: no such name" refused 'tried http://typo.test:2380 .*no such host' add http://typo.test:2380
expect "member add: a dead name" refused 'lookup dead.example.test: i/o timeout' add http://dead.example.test:2380
expect "member add: a silent host" refused 'i/o timeout' add "http://127.0.0.3:$SERVED"
expect "member add: the port for clients" refused 'no peer port' add "http://${ENDPOINTS[1]}"
expect "member add: itself by another name" refused 'runs there already' add "${PEER_URL[1]/127.0.0.1/localhost}"
expect "writes go on" at 1 put still here
place 2 real
expect "member add: nobody listens yet" add "${PEER_URL[2]/127.0.0.1/m2.example.test}"
INITIAL=$(initial_cluster) INITIAL_STATE=existing
launch 2
expect "and that member joins" serves 2
exit "$FAILED"
