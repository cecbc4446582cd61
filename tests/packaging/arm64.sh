#!/bin/bash
# arm64.sh ARCHIVE: the programs for arm64 under emulation, in turn with this machine's on one data directory.
source "$(dirname "$0")/../scripts/lib.sh"
source "$(dirname "$0")/../scripts/checks.sh"
need_oracle
need qemu-aarch64-static
export ETCDCTL_COMMAND_TIMEOUT=60s
arm=$WORK/emulated data=$WORK/data
mkdir "$arm"
tar -xf "$1" -C "$WORK" --strip-components=1 || exit 1
for program in member walctl snapctl boltctl; do
  printf '#!/bin/sh\nexec qemu-aarch64-static %s "$@"\n' "$WORK/bin/$program" >"$arm/$program"
  chmod +x "$arm/$program"
done
start_arm() { TRUSS_BIN=$arm start_server member "$data" "$@"; }

check "it names its processor as etcd does" says linux/arm64 "$arm/member" --version
choose_ports
start_server member "$data" && ctl put $'from\xff' "$(seq 10000)" >/dev/null && hash=$(hash_kv) || exit 1
stop_server KILL

"$TRUSS_SOURCE/scripts/certificates" "$WORK" member=127.0.0.1
choose_port
check "it starts on this machine's directory" start_arm --cert-file "$WORK/member.crt" --key-file "$WORK/member.key" \
  --listen-client-urls "http://$ENDPOINT,https://127.0.0.1:$PORT"
check "with the same hash" test "$(hash_kv)" = "$hash"
check "a put by TLS" "$ETCDCTL" --endpoints "https://127.0.0.1:$PORT" --cacert "$WORK/ca.crt" put greeting hello
check "a get" says hello ctl get greeting
check "its snapctl saves" "$arm/snapctl" save "$WORK/backup.db" --endpoints "$ENDPOINT"
hash=$(hash_kv)
stop_server
check "its walctl finds the log clean" "$arm/walctl" fsck "$data"

# etcd gives a new bolt file the page size of its kernel.
for size in 4096 16384 65536; do
  check "the db gets pages of $size bytes" "$arm/boltctl" compact --in-place --discard-original --page-size $size "$data"
  for start in start_arm "start_server member $data" "start_server etcd $data"; do
    $start
    check "${start% *} goes on with it" test "$(hash_kv)" = "$hash"
    ctl put "$size" "$(seq 20000)" >/dev/null
    hash=$(hash_kv) || hash=none
    stop_server
  done
done
finish
