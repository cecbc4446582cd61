#!/bin/bash
# exposure.sh [TEST...]: what somebody without any right can send to a member's ports changes no data, shows no secret and costs little.
# A TEST is a file of exposure/, or a part of it: http2_test.Headers. docs/security.md says which advisory each stands for.
source "$(dirname "$0")/certificates.sh"
need_oracle
command -v python3 >/dev/null || { echo 'SKIPPED: no python3'; exit 0; }

authority ca && certificate good ca 1 IP:127.0.0.1 || { echo "FAILED: openssl makes no certificates"; exit 1; }
own_ports
TRUSS_BIN=$(realpath "$TRUSS_BIN") ETCD=$(realpath "$ETCD")
export ETCD WORK FIRST_PORT TRUSS_BIN PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$TRUSS_SOURCE/tests/interop
cd "$TRUSS_SOURCE/tests/interop/exposure" || exit 1
[ $# -gt 0 ] || set -- discover -p '*_test.py'
python3 -S -W ignore::ResourceWarning -m unittest "$@" -v
