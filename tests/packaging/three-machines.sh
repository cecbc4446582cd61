#!/bin/bash
# three-machines.sh PACKAGES_DIR [ARCHIVE]: follows the guides for installation, clusters, TLS, snapshots and upgrades on clean Debian
# machines with systemd. Needs root, debootstrap and the Debian package registry.
source "$(dirname "$0")/../scripts/lib.sh"
source "$(dirname "$0")/../scripts/checks.sh"
source "$(dirname "$0")/machine.sh"
[ "$(id -u)" = 0 ] || skip "packages are installed by root"
need debootstrap unshare nsenter ip
root=$TRUSS_SOURCE/build/clean-root names=(m1 m2 m3) machines=() cgroups=() exports=''

halt_all() {
  local i
  [ ${#machines[@]} -eq 0 ] || kill -KILL "${machines[@]}"
  for i in "${!machines[@]}"; do MACHINE=${machines[i]} MACHINE_CGROUP=${cgroups[i]} halt; done
  machines=()
} 2>/dev/null
trap 'halt_all; rm -rf "$WORK"' EXIT

network() { nsenter --target "${machines[$1]}" --net ip "${@:2}"; }

# boot_all: joined by a bridge in the first, and to nothing else
boot_all() {
  local i
  halt_all
  for i in 0 1 2; do
    boot "$root" "$WORK/${names[i]}" || exit 1
    machines[i]=$MACHINE cgroups[i]=$MACHINE_CGROUP
    [ "$i" != 0 ] || network 0 link add switch up type bridge
    network 0 link add "port$i" up master switch type veth peer name eth0 netns "$MACHINE"
    network "$i" address add "10.0.0.$((i + 1))/24" dev eth0
    network "$i" link set eth0 up
  done
}

# on I TEXT: types it there
on() { MACHINE=${machines[$1]} inside env NAME="${names[$1]}" IP="10.0.0.$(($1 + 1))" bash -ec "cd /packages; $exports"$'\n'"$2"; }
# on_all TEXT: at the same time
on_all() {
  local i typists=() rc=0
  for i in 0 1 2; do
    on "$i" "$1" &
    typists+=($!)
  done
  for i in "${typists[@]}"; do wait "$i" || rc=1; done
  return $rc
}
# page GUIDE NAME...: prints these blocks of a guide
page() { local name; for name in "${@:2}"; do block "guides/$1" "$name"; done; }
one_cluster() { [ "$(on 0 "$(page run-a-cluster health)" 2>&1 | grep -c 'is healthy')" = 3 ]; }

[ -x "$root/lib/systemd/systemd" ] || make_root "$root" systemd systemd-sysv dbus || skip "debootstrap can't reach Debian"
rm -rf "$root/packages"
mkdir "$root/packages"
cp "$1"/truss-{libs,member,tools}_*.deb "${@:2}" "$root/packages" || exit 1
debs=("$root"/packages/*.deb)
download "$root" "${debs[@]#"$root"}" etcd-client || skip "apt can't reach Debian"
check "certificates are made" env -C "$WORK" bash -ec "$(page tls tls-ca tls-script certificates)"
cp -r "$WORK/pki" "$root/packages"

boot_all
check "installed before the settings" on_all "$(page run-a-cluster install settings cluster-restart)"
check "they are one cluster" soon one_cluster
check "the upgrade command runs" on 0 "$(page upgrade upgrade-install)"
check "the downgrade command runs" on 0 "$(page upgrade downgrade-install)"

boot_all
exports=$(page tls tls-client)
check "installed with TLS" on_all "$(page run-a-cluster settings; page tls tls tls-new-cluster; page run-a-cluster install)"
check "they are one cluster" soon one_cluster
check "a snapshot is saved" on 0 "etcdctl put greeting hello; $(page snapshots save snapshot-verify); etcdctl put greeting spoilt"
for i in 1 2; do on 0 "cat backup.db" | on "$i" "cat >backup.db"; done
on_all "$(page snapshots restore-stop)"
check "and restored" on_all "$(page snapshots restore restore-start)"
check "they are one cluster again" soon one_cluster
check "with what was saved" says hello on 2 "etcdctl get greeting"

if [ $# -gt 1 ]; then
  boot_all
  exports=''
  check "the archive is installed" on 0 "$(page install unpack enable)"
  check "and its service answers" on 0 "$(page snapshots save snapshot-verify)"
fi
finish
