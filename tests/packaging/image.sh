#!/bin/bash
# image.sh BUILD_DIR: buildah builds packaging/Containerfile from the packages there, and the image serves clients with each kind of
# arguments. A Debian from debootstrap replaces the base image. Needs root and the Debian package registry.
build=$(realpath "$1")
source "$(dirname "$0")/../scripts/lib.sh"
source "$(dirname "$0")/../scripts/checks.sh"
[ "$(id -u)" = 0 ] || skip "images are built by root here"
need buildah debootstrap unshare ip
ls "$build"/packages/truss-member_*.deb >/dev/null 2>&1 || { echo "FAILED: no packages: cmake --build $build --target package"; exit 1; }

export STORAGE_DRIVER=vfs BUILDAH_ISOLATION=chroot
buildah=(buildah --root "$WORK/images" --runroot "$WORK/run")
images() { "${buildah[@]}" "$@"; }
debootstrap --variant=minbase bookworm "$WORK/debian" >"$WORK/out" 2>&1 || skip "debootstrap can't reach Debian"
base=$(images from scratch)
images add -q "$base" "$WORK/debian" / >/dev/null && images commit -q "$base" docker.io/library/debian:12-slim >/dev/null
check "the image is built" images build --pull-never -t truss -f "$TRUSS_SOURCE/packaging/Containerfile" "$build/packages"
container=$(images from --pull-never localhost/truss) || exit 1
entrypoint=$(images inspect --type image --format '{{index .OCIv1.Config.Entrypoint 0}}' localhost/truss)

# start [NAME=VALUE]... -- ARGUMENTS...: runs the image in a network and process namespace of its own, so it can use the default ports.
start() {
  local options=()
  : >"$WORK/member.log"
  while [ "$1" != -- ]; do options+=(--env "$1") && shift; done
  unshare --net --pid --fork --kill-child --mount-proc sh -c 'ip link set lo up && exec "$@"' sh \
    "${buildah[@]}" run --network host "${options[@]}" "$container" -- "$entrypoint" "${@:2}" >"$WORK/member.log" 2>&1 &
  SERVER_PID=$!
  soon grep -q 'ready to serve' "$WORK/member.log" || tail "$WORK/member.log"
}
beside() { nsenter --target "$SERVER_PID" --net "${buildah[@]}" run --network host "$container" -- "$entrypoint" "$@"; }

# check_member WHAT DATA_DIR: checks the member that was started last, and stops it.
check_member() {
  check "$1: etcdctl puts a key" beside etcdctl put greeting hello
  check "$1: the user truss has written $2" says truss beside stat -c %U "$2/member"
  stop_server KILL
}

listens_on_all_addresses() { grep -qE ' 0+:094B 0+:0000 0A ' "/proc/$SERVER_PID"/net/tcp{,6}; }
listens_only_on_loopback() { ! listens_on_all_addresses && grep -q ' 0100007F:094B ' "/proc/$SERVER_PID/net/tcp"; }

start --
check "no arguments: it listens only on loopback" listens_only_on_loopback
check_member "no arguments" /var/lib/truss
start ETCD_DATA_DIR=/var/lib/etcd ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 --
check "variables: it listens on all addresses" listens_on_all_addresses
check_member "variables" /var/lib/etcd
start -- --data-dir /etcd-data/flags
check_member "flags" /etcd-data/flags
start -- etcd --data-dir /etcd-data/command
check_member "the command etcd" /etcd-data/command
start -- /usr/local/bin/etcd --data-dir /etcd-data/path
check "a subcommand goes to the member" says "forward TCP connections" beside gateway --help
check_member "the path of etcd" /etcd-data/path
finish
