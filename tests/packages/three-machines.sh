#!/bin/bash
# three-machines.sh PACKAGES_DIR [ARCHIVE]: "Three machines", "TLS" and "Restore" of docs/quick-starts.md, and the archive's service of
# docs/packages.md, typed on clean Debian machines with systemd. Needs root, debootstrap and the registry of Debian.
source "$(dirname "$0")/../interop/lib.sh"
source "$(dirname "$0")/../scripts/checks.sh"
source "$(dirname "$0")/machine.sh"
[ "$(id -u)" = 0 ] || skip "packages are installed by root"
need debootstrap unshare nsenter ip
root=$TRUSS_SOURCE/build/clean-root names=(a b c) machines=() cgroups=() exports=''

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
page() { local name; for name; do block quick-starts "$name"; done; }
one_cluster() { [ "$(on 0 "$(page health)" 2>&1 | grep -c 'is healthy')" = 3 ]; }

[ -x "$root/lib/systemd/systemd" ] || make_root "$root" systemd systemd-sysv dbus || skip "debootstrap can't reach Debian"
rm -rf "$root/packages"
mkdir "$root/packages"
cp "$1"/truss-{libs,member,tools}_*.deb "${@:2}" "$root/packages" || exit 1
debs=("$root"/packages/*.deb)
download "$root" "${debs[@]#"$root"}" etcd-client || skip "apt can't reach Debian"
ln -s "$TRUSS_SOURCE/scripts" "$WORK/scripts"
check "certificates are made" env -C "$WORK" bash -Pec "export SHELLOPTS; $(page certificates)"
cp -r "$WORK/pki" "$root/packages"

boot_all
check "installed before the settings" on_all "$(page install settings; echo systemctl restart truss-member)"
check "the log says so" soon says "this member is a cluster of its own" on 0 "journalctl -u truss-member"
check "begun anew" on_all "$(page anew)"
check "they are one cluster" soon one_cluster

boot_all
exports=$(page tls-client)
check "installed with TLS" on_all "$(page settings tls install)"
check "they are one cluster" soon one_cluster
check "a snapshot is saved" on 0 "etcdctl put greeting hello; $(page save); etcdctl put greeting spoilt"
for i in 1 2; do on 0 "cat backup.db" | on "$i" "cat >backup.db"; done
on_all "systemctl stop truss-member"
check "and restored" on_all "$(page restore)"
check "they are one cluster again" soon one_cluster
check "with what was saved" says hello on 2 "etcdctl get greeting"

if [ $# -gt 1 ]; then
  boot_all
  exports=''
  check "the archive is installed" on 0 "$(block packages unpack; block packages enable)"
  check "and its service answers" on 0 "$(page save)"
fi
finish
