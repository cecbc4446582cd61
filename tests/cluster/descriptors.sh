#!/bin/bash
# Idle connections take all the descriptors that they can get, and the member still saves snapshots: with 120, where real etcd
# doesn't start, and beside real etcd with 220.
source "$(dirname "$0")/lib.sh"
need_oracle
command -v python3 >/dev/null || { echo 'SKIPPED: no python3'; exit 0; }

# limited KIND LIMIT: a cluster of one with that hard limit
limited() {
  local program=$ETCD
  [ "$1" = real ] || program=$TRUSS_BIN/member
  printf '#!/bin/bash\nulimit -n %d && ulimit -Sn %d && exec %q "$@"\n' "$2" $(($2 - 20)) "$program" >"$WORK/member"
  chmod +x "$WORK/member"
  SNAPSHOT_COUNT=5 TRUSS_BIN=$WORK ETCD=$WORK/member new_cluster "$1"
}

# crowded: puts by an earlier connection beside 300 idle ones, until a snapshot more is saved; then a peer's question
crowded() {
  python3 - "${ENDPOINTS[1]##*:}" "${PEER_URL[1]##*:}" "${DATA[1]}/member/snap" <<'END'
import glob, http.client, socket, sys

def ask(connection, *request):
    connection.request(*request)
    answer = connection.getresponse()
    assert answer.status == 200, answer.read()
    answer.read()

client, peer = (http.client.HTTPConnection("127.0.0.1", int(port), timeout=60) for port in sys.argv[1:3])
put = lambda: ask(client, "POST", "/v3/kv/put", '{"key":"aw=="}')
snapshots = lambda: set(glob.glob(sys.argv[3] + "/*.snap"))
put()
idle = [socket.create_connection(("127.0.0.1", client.port)) for _ in range(300)]
before = snapshots()
while len(snapshots() - before) < 3:
    put()
ask(peer, "GET", "/members")
END
}

for trial in "real 220" "ours 220" "ours 120"; do
  read -r kind limit <<<"$trial"
  expect "$trial: starts" limited "$kind" "$limit" || continue
  expect "$trial: lives through the crowd" crowded || continue
  expect "$trial: takes clients again" serves 1
  [ "$kind" = ours ] || continue
  expect "$trial: has raised its soft limit" grep -Eq "open files +$limit +$limit" "/proc/${PID[1]}/limits"
  expect "$trial: says why it refused" grep -q 'rejected connection.*too many open files' "${LOG[1]}"
done
exit "$FAILED"
