#!/bin/bash
# packages.sh BUILD_DIR: the packages in a clean Debian with systemd: install, upgrade, watchdog, removal, purge, taking over
# a Debian etcd and giving it back, and the container's file. Needs root, debootstrap and the registry of Debian.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
source "$here/machine.sh"
build=$1 root=$1/packages-root passed=0 failed=0
oracle=${TRUSS_ORACLE_DEBS:-$here/../../build/oracle/deb}
trap halt EXIT

skip() { echo "SKIPPED: $*"; exit 0; }
[ "$(id -u)" = 0 ] || skip "packages are installed by root"
for program in debootstrap dpkg-shlibdeps unshare nsenter ip; do command -v "$program" >/dev/null || skip "no $program"; done
ls "$oracle"/etcd-server_*.deb >/dev/null 2>&1 || skip "real etcd's package is not there ($oracle)"

# check WHAT COMMAND...: passes if the command succeeds
check() {
  local what=$1
  shift
  if "$@" >"$build/packages.out" 2>&1; then
    echo "ok: $what"
    passed=$((passed + 1))
  else
    echo "FAILED: $what"
    tail -15 "$build/packages.out"
    inside journalctl --no-pager -n 15 -u truss-member -u etcd
    failed=$((failed + 1))
  fi
}
# soon COMMAND...: succeeds if the command does within a minute
soon() {
  local until=$((SECONDS + 60))
  until "$@"; do
    [ $SECONDS -lt $until ] || return 1
    sleep 0.2
  done
}
says() { local want=$1; shift; [[ $("$@" 2>&1) == *"$want"* ]]; }
ctl() { inside env ETCDCTL_API=3 etcdctl "$@"; }
service() { inside systemctl show -P "$2" "$1"; }
install() { inside apt-get install -y -q "$@"; }
finish() {
  echo "$passed passed, $failed failed, 0 skipped"
  exit $((failed > 0))
}

# --- packages: today's, and the same as the release before ------------------------------------------------------------------
version=$(sed -n 's/^SET(CPACK_DEBIAN_PACKAGE_VERSION "\(.*\)")/\1/Ip' "$build/packaging.cmake")
before=0.0.1
pack() {
  local folder=$1 number=$2
  cpack --config "$build/packaging.cmake" -B "$folder" -D CPACK_DEBIAN_PACKAGE_VERSION="$number" \
    -D CPACK_DEBIAN_MEMBER_PACKAGE_DEPENDS="truss-libs (= $number), adduser" \
    -D CPACK_DEBIAN_TOOLS_PACKAGE_DEPENDS="truss-libs (= $number)" -D CPACK_COMPONENTS_ALL="libraries;member;tools" >"$folder.log" 2>&1 || { tail "$folder.log"; failed=1; finish; }
}
mkdir -p "$build/packages" "$build/packages-before"
pack "$build/packages" "$version"
pack "$build/packages-before" "$before"

# --- a clean machine ------------------------------------------------------------------------------------------------------------
[ -x "$root/usr/bin/etcdctl" ] || make_root "$root" systemd systemd-sysv dbus adduser curl etcd-client ||
  skip "debootstrap can't reach Debian"
rm -rf "$root/packages"
mkdir "$root/packages"
cp -r "$build/packages" "$root/packages/now"
cp -r "$build/packages-before" "$root/packages/before"
cp "$oracle"/etcd-server_*.deb "$root/packages/etcd-server.deb"
download "$root" /packages/now/truss-{libs,member,tools}_"${version}"_amd64.deb || skip "apt can't reach Debian"
boot "$root" || { echo "0 passed, 1 failed, 0 skipped"; exit 1; }
now=/packages/now before_dir=/packages/before

# --- install, use, upgrade ---------------------------------------------------------------------------------------------------
check "installs" install $before_dir/truss-libs_${before}_amd64.deb $before_dir/truss-member_${before}_amd64.deb
check "runs and is ready" soon says active inside systemctl is-active truss-member
check "as a user of its own" says truss service truss-member User
check "starts with the machine" says enabled inside systemctl is-enabled truss-member
check "answers etcdctl" soon says OK ctl put greeting hello
check "has alert rules, their manual and a dashboard" inside ls /usr/share/truss/monitoring/truss-{alerts.yml,dashboard.json} \
  /usr/share/doc/truss/docs/guides/alerts.md
check "keeps its data for itself" says "700 truss" inside stat -c '%a %U' /var/lib/truss
inside systemd-analyze security truss-member --no-pager | tail -n 1
check "is exposed little" inside systemd-analyze security truss-member --no-pager --threshold=20
inside sh -c 'echo ETCD_QUOTA_BACKEND_BYTES=3000000000 >>/etc/default/truss-member'
old=$(service truss-member MainPID)
check "upgrades" install $now/truss-libs_${version}_amd64.deb $now/truss-member_${version}_amd64.deb $now/truss-tools_${version}_amd64.deb
check "restarted for it" test "$(service truss-member MainPID)" != "$old"
check "has its data" soon says hello ctl get greeting
check "keeps its settings private" inside sh -c 'stat -c %a /etc/default/truss-member | grep -qx 600'
check "has its settings" inside grep -q 3000000000 /etc/default/truss-member
check "heeds them" soon says "quota_backend_bytes 3e+09" inside curl -s http://localhost:2379/metrics
check "its tools run" says CLEAN inside walctl fsck /var/lib/truss
check "archives only when told to" says disabled inside systemctl is-enabled truss-archive
inside systemctl enable --now truss-archive.service truss-drill.timer
check "archives" soon says hello inside snapctl get /var/backups/truss
check "passes a drill" inside systemctl start truss-drill.service

# --- a member that hangs is started anew -------------------------------------------------------------------------------------
inside sh -c 'mkdir -p /run/systemd/system/truss-member.service.d && printf "[Service]\nWatchdogSec=3s\n" >/run/systemd/system/truss-member.service.d/quick.conf'
inside systemctl daemon-reload
inside systemctl restart truss-member
old=$(service truss-member MainPID) began=$(service truss-member WatchdogTimestampMonotonic)
alive_for() { [ $(($(service truss-member WatchdogTimestampMonotonic) - began)) -ge "$1" ]; }
check "tells the watchdog" soon alive_for 7000000 # microseconds
check "is left alone while it does" test "$(service truss-member MainPID)" = "$old"
inside sh -c "kill -STOP $old"
check "is started anew when it hangs" soon says watchdog inside journalctl --no-pager -u truss-member -g watchdog
check "and serves again" soon says hello ctl get greeting

# --- removal, purge ------------------------------------------------------------------------------------------------------------
check "is removed" inside apt-get remove -y -q truss-member
check "has stopped" says inactive inside systemctl is-active truss-member
check "comes back as it was" install $now/truss-member_${version}_amd64.deb
check "with its data" soon says hello ctl get greeting
check "is purged" inside apt-get purge -y -q truss-member truss-tools truss-libs
check "leaves no settings" inside test ! -e /etc/default/truss-member
check "leaves the data" inside test -s /var/lib/truss/member/snap/db

# --- in place of Debian's etcd, and back -------------------------------------------------------------------------------------
check "Debian's etcd runs" install /packages/etcd-server.deb
check "and has a key" soon says OK ctl put from etcd
check "installs beside it" says "was not enabled" install $now/truss-libs_${version}_amd64.deb $now/truss-member_${version}_amd64.deb
check "doesn't disturb it" says active inside systemctl is-active etcd
inside install -D -m 644 /usr/share/truss/etcd-by-truss.conf /etc/systemd/system/etcd.service.d/truss.conf
inside systemctl daemon-reload
check "takes over" inside systemctl restart etcd
check "is the one that runs" says /usr/bin/member inside readlink "/proc/$(service etcd MainPID)/exe"
check "has etcd's data" soon says etcd ctl get from --print-value-only
check "writes" soon says OK ctl put back truss
inside rm /etc/systemd/system/etcd.service.d/truss.conf
inside systemctl daemon-reload
check "gives back" inside systemctl restart etcd
check "etcd runs again" says /usr/bin/etcd inside readlink "/proc/$(service etcd MainPID)/exe"
check "and has all" soon says truss ctl get back --print-value-only
inside apt-get purge -y -q etcd-server truss-member truss-libs >/dev/null

# --- the container's file: its steps done here, its command run as it would be ---------------------------------------------------
source "$here/container.sh"
finish
