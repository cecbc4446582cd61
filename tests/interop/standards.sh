#!/bin/bash
# standards.sh [TEST...]: what a member answers and takes where etcd or a standard says so: discovery, pings, systemd, tracing,
# the gateway, settings. With TRUSS_ETCD and TRUSS_LEVEL the same is asked of that real etcd, but for what only ours promises.
source "$(dirname "$0")/certificates.sh"
command -v python3 >/dev/null || { echo 'SKIPPED: no python3'; exit 0; }

authority ca && certificate server ca 2 IP:127.0.0.1 || exit 1
openssl req -x509 -sha1 -key "$WORK/server.key" -subj /CN=old -CA "$WORK/ca.pem" -CAkey "$WORK/ca.key" -days 2 -out "$WORK/sha1.pem" || exit 1

ulimit -c 0
TRUSS_BIN=$(realpath "$TRUSS_BIN")
export TRUSS_BIN WORK PYTHONPATH=$TRUSS_SOURCE/tests/interop:$TRUSS_SOURCE/tests/interop/settings
cd "$TRUSS_SOURCE/tests/interop/standards" && python3 -B -m unittest "$@"
