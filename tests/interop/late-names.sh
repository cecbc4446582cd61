#!/bin/bash
# A pod advertises its address, while --initial-cluster has a name whose record comes later: the member waits for it, and
# stops meanwhile when told to. In a network of its own, where /etc/hosts is all there is.
if [ -z "${OWN_NETWORK-}" ]; then
  unshare -rmn ip link show >/dev/null 2>&1 || { echo 'SKIPPED: no network namespaces here'; exit 0; }
  exec env OWN_NETWORK=1 unshare -rmn "$0" "$@"
fi
source "$(dirname "$0")/lib.sh"
ip link set lo up
echo 'nameserver 127.0.0.1' >"$WORK/resolv.conf"
echo '127.0.0.1 localhost' >"$WORK/hosts"
for file in resolv.conf hosts; do
  mount --bind "$WORK/$file" "/etc/$file" 2>/dev/null || { echo "SKIPPED: can't mount in a namespace"; exit 0; }
done

failed() { echo "FAILED: $*"; tail -n 3 "$WORK/log"; exit 1; }
tries() { grep -c 'failed to resolve' "$WORK/log"; }
ended() { ! kill -0 "$SERVER_PID" 2>/dev/null; }
tried_twice_or_ended() { [ "$(tries)" -ge 2 ] || ended; }
begin() {
  : >"$WORK/log"
  "$TRUSS_BIN/member" --name s1 --data-dir "$WORK/data" --initial-advertise-peer-urls http://127.0.0.1:2380 \
    --initial-cluster s1=http://s1.example.test:2380 2>"$WORK/log" &
  SERVER_PID=$!
  soon tried_twice_or_ended
  if ended; then failed 'it gave up on the name'; fi
}

begin
stop_server
[ "$(tries)" -lt 20 ] || failed 'it went on asking after SIGTERM'
begin
echo '127.0.0.1 s1.example.test' >>"$WORK/hosts"
soon serves_at 2379 || failed 'it does not serve though the name is known'
echo 'it waits for its name, unless told to stop'
