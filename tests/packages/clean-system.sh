#!/bin/bash
# clean-system.sh SUITE [CTEST ARGUMENTS...]: the README's first commands and ./scripts/test on a fresh Debian (bookworm, trixie),
# which stays in build/clean-SUITE until it has passed. Needs root, debootstrap and the registry of Debian.
source "$(dirname "$0")/../interop/lib.sh"
source "$(dirname "$0")/../scripts/checks.sh"
[ "$(id -u)" = 0 ] || skip "a system is installed by root"
need debootstrap unshare
root=$TRUSS_SOURCE/build/clean-$1

# there TEXT [OPTIONS OF unshare...]: types it in the checkout; what it starts ends with it
there() {
  unshare --mount --pid --fork --kill-child "${@:2}" bash -ec '
    mount --bind "$0" "$0" && cd "$0"
    mount -t proc proc proc && mount --rbind /dev dev && mount -t sysfs -o ro sysfs sys
    pivot_root . mnt && umount -l /mnt && cd /truss
    exec env -i HOME=/root LC_ALL=C.UTF-8 PATH=/usr/sbin:/usr/bin bash -ec "$1"' "$root" "$1"
}

if [ ! -d "$root/truss" ]; then
  debootstrap --variant=minbase "$1" "$root" >"$WORK/log" 2>&1 || skip "debootstrap can't reach Debian"
  printf '%s localhost\n' 127.0.0.1 ::1 >"$root/etc/hosts"
  git clone -q "$TRUSS_SOURCE" "$root/truss"
fi
mapfile -t lines < <(block ../README first | sed 's/ *#.*//')
check "it installs and builds" there "${lines[0]} --version"
check "the tests pass" there "./scripts/test $(shift && echo "${*@Q}")"
check "it serves" says $'greeting\nhello' there "ip link set lo up; export ETCDCTL_COMMAND_TIMEOUT=120s ETCDCTL_DIAL_TIMEOUT=120s
  ${lines[0]} 2>/dev/null & $(printf '%s\n' "${lines[@]:1}")" --net
[ "$failed" -gt 0 ] || rm -rf --one-file-system "$root"
finish
