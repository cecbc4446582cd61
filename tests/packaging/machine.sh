# shellcheck shell=bash
# Sourced by packages.sh: a clean Debian 12 with its own systemd and network, in namespaces of this machine. Bash, as root.
#   make_root DIR PACKAGE...     installs Debian into DIR, with these packages
#   download DIR DEB...          gets what these packages of /packages there depend on, to be installed offline
#   boot DIR [CHANGES]           starts it, as clean as it was made, writing to CHANGES; sets MACHINE to the pid of its first process
#   inside COMMAND...            runs a command there
#   halt                         ends it and all that runs there
MACHINE=
MACHINE_CGROUP=

make_root() {
  local dir=$1
  shift
  debootstrap --variant=minbase --include="$(IFS=,; echo "$*")" bookworm "$dir" >"$dir.log" 2>&1 ||
    { tail -5 "$dir.log"; return 1; }
  # as Debian's installer does
  echo machine >"$dir/etc/hostname"
  printf '%s\n' "127.0.0.1 localhost" "127.0.1.1 machine" "::1 localhost ip6-localhost ip6-loopback" >"$dir/etc/hosts"
}

download() {
  local dir=$1
  shift
  cp -L /etc/resolv.conf "$dir/etc/resolv.conf"
  chroot "$dir" sh -c 'apt-get update && apt-get install -y --no-install-recommends --download-only "$@"' sh "$@" >"$dir.log" 2>&1 ||
    { tail -5 "$dir.log"; return 1; }
}

boot() {
  local dir=$1 changes=${2:-$1.changes} cgroups
  cgroups=$(findmnt -n -t cgroup2 -o TARGET | head -n 1)
  MACHINE_CGROUP=$cgroups/truss-packages-$$-${changes##*/}
  mkdir -p "$MACHINE_CGROUP"
  rm -rf "$changes"
  (
    echo "$BASHPID" >"$MACHINE_CGROUP/cgroup.procs"
    exec unshare --mount --pid --uts --ipc --net --cgroup --fork --kill-child \
      bash -e "$(dirname "${BASH_SOURCE[0]}")/first-process.sh" "$dir" "$changes" </dev/null >"$dir.console" 2>&1
  ) &
  local parent=$! state
  for _ in $(seq 600); do
    MACHINE=$(pgrep -P "$parent" | head -n 1)
    state=$([ -z "$MACHINE" ] || inside systemctl is-system-running 2>/dev/null)
    case $state in running | degraded) return 0 ;; esac
    kill -0 "$parent" 2>/dev/null || break
    sleep 0.1
  done
  echo "the machine did not start"
  tail -5 "$dir.console"
  return 1
}

inside() { nsenter --target "$MACHINE" --all env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive "$@"; }

halt() {
  [ -n "$MACHINE" ] || return 0
  kill -KILL "$MACHINE" 2>/dev/null # the first process: the kernel ends the others
  MACHINE=
  wait
  for _ in $(seq 100); do rmdir "$MACHINE_CGROUP" 2>/dev/null && break; find "$MACHINE_CGROUP" -depth -mindepth 1 -type d -exec rmdir {} + 2>/dev/null; sleep 0.1; done
}
