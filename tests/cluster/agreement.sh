#!/bin/bash
# Two members of etcd and one of ours take the same random requests, and must answer and store alike (agreement.py).
#   agreement.sh [ROUNDS [SEED [RELEASE]]]     RELEASE: one that Go builds, such as 3.6.14, in place of Debian's 3.4
source "$(dirname "$0")/lib.sh"
if [ -n "${3:-}" ]; then
  source "$TRUSS_SOURCE/tests/interop/go-tool.sh"
  go_tool etcd go.etcd.io/etcd/server/v3 "v$3"
  ETCD=$TOOL LEVEL=${3%.*}
fi
need_oracle
command -v python3 >/dev/null || { echo "SKIPPED: no python3"; exit 0; }
ports=()
for _ in 1 2 3; do
  choose_ports
  ports+=("$CLIENT_PORT" "$PEER_PORT")
done
python3 -B "$(dirname "$0")/agreement.py" --bin "$TRUSS_BIN" --etcd "$ETCD" --level "$LEVEL" --folder "$WORK" \
  --rounds "${1:-3}" --seed "${2:-1}" --ports "${ports[@]}"
