#!/bin/bash
# clean-system.sh SYSTEM [CTEST ARGUMENTS...]: the README's first commands, ./scripts/test and the manual's ways to build, on a fresh
# system, which stays in build/clean-SYSTEM until it has passed. Needs root, debootstrap, micromamba, and the registries of
# Debian, conda-forge and PyPI. Each system gets the compiler, CMake and Python from scripts/lib/install-toolchain.
#   bookworm, trixie   Debian 12, 13
#   like-noble         Debian 13 with the flags that are built into the compiler of Ubuntu 24.04
# TRUSS_CCACHE names a folder of ccache to share with it.
source "$(dirname "$0")/../scripts/lib.sh"
source "$(dirname "$0")/../scripts/checks.sh"
[ "$(id -u)" = 0 ] || skip "a system is installed by root"
need debootstrap unshare micromamba
root=$TRUSS_SOURCE/build/clean-$1 suite=$1 compiler=''
if [ "$1" = like-noble ]; then
  suite=trixie
  compiler="export LDFLAGS='-Wl,--as-needed -Wl,-z,relro -Wl,-z,now' CXXFLAGS='-D_FORTIFY_SOURCE=3 \
    -fstack-protector-strong -fstack-clash-protection -fcf-protection -Wformat -Wformat-security';"
fi

# there TEXT [OPTIONS OF unshare...]: types it in the checkout; what it starts ends with it
there() {
  unshare --mount --pid --fork --kill-child "${@:2}" bash -ec '
    mount --bind "$0" "$0" && cd "$0"
    mount -t proc proc proc && mount --rbind /dev dev && mount -t sysfs -o ro sysfs sys
    [ -z "${TRUSS_CCACHE:-}" ] || mount --mkdir --bind "$TRUSS_CCACHE" root/.cache/ccache
    pivot_root . mnt && umount -l /mnt && cd /truss
    exec env -i HOME=/root LC_ALL=C.UTF-8 PATH=/usr/local/bin:/usr/sbin:/usr/bin {SSL_CERT_FILE,MAMBA_SSL_VERIFY,PIP_CERT}=/etc/host-ca.crt \
      bash -ec "$1"' "$root" "$compiler $1"
}

if [ ! -d "$root/truss" ]; then
  debootstrap --variant=minbase "$suite" "$root" >"$WORK/log" 2>&1 || skip "debootstrap can't reach Debian"
  printf '%s localhost\n' 127.0.0.1 ::1 >"$root/etc/hosts"
  git clone -q "$TRUSS_SOURCE" "$root/truss"
  cp "$(command -v micromamba)" "$root/usr/local/bin"
  cp /etc/ssl/certs/ca-certificates.crt "$root/etc/host-ca.crt"
fi
# A system that remains from a failed run must test the current commit.
git -C "$root/truss" fetch -q "$TRUSS_SOURCE" HEAD && git -C "$root/truss" checkout -q --detach FETCH_HEAD || exit 1
check "the toolchain is installed" there scripts/lib/install-toolchain
mapfile -t lines < <(block ../README first | sed 's/ *#.*//')
check "it installs and builds" there "${lines[0]} --version"
check "the tests pass" there "./scripts/test $(shift && echo "${*@Q}")"
check "it serves" says $'greeting\nhello' there "ip link set lo up; export ETCDCTL_COMMAND_TIMEOUT=120s ETCDCTL_DIAL_TIMEOUT=120s
  ${lines[0]} 2>/dev/null & $(printf '%s\n' "${lines[@]:1}")" --net
check "it is installed by hand" says "etcd Version" there "$(block guides/install by-hand); /usr/local/bin/member --version"
if [ "$1" = bookworm ]; then
  check "archive and packages are made" there "$(block guides/install make); ls build/archives/*.tar.gz build/static-amd64/packages/*.deb"
  check "the benchmark runs" there "$(block reference/large-clusters measure) --nodes 2000 --rate 1000 --seconds 1"
fi
[ "$failed" -gt 0 ] || rm -rf --one-file-system "$root"
finish
