#!/bin/bash
# other-packages.sh BUILD_DIR: installs, reinstalls and removes Truss on a Debian system with the real snapd and bolt,
# as Debian packages, as an RPM and from the tarball. No service is started. Needs root, debootstrap, rpm and Debian's registry.
# The system is created once in TRUSS_SCRATCH_ROOT, and each scenario changes only an overlay.
here=$(cd "$(dirname "$0")" && pwd)
source "$here/../scripts/checks.sh"
source "$here/machine.sh"
[ "$(id -u)" = 0 ] || skip "packages are installed by root"
need debootstrap rpmbuild unshare ip
build=$(realpath "$1")
pristine=${TRUSS_SCRATCH_ROOT:-$build/other-packages-root}

# Installs everything that snapd, bolt and Truss depend on, and leaves the first two in /others.
prepare_root() {
  [ -x "$pristine/usr/bin/apt-get" ] || make_root "$pristine" adduser || return
  printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$pristine/usr/sbin/policy-rc.d"
  cp -L /etc/resolv.conf "$pristine/etc/resolv.conf"
  DEBIAN_FRONTEND=noninteractive chroot "$pristine" sh -ec '
    mkdir -p /others && cd /others && apt-get update && apt-get download snapd bolt
    apt-get satisfy -y --no-install-recommends "$(dpkg -f snapd_*.deb Depends)" "$(dpkg -f bolt_*.deb Depends)" \
      etcd-client rpm man-db fish libcurl4 "$@"
    touch ready' sh "$@"
}
libraries_of_truss() { ldd "$build"/bin/{member,*ctl,peerbench} | grep -oP '=> (/usr)?\K/lib/\S+' | sort -u | sed 's/^/*/' | xargs dpkg -S | cut -d: -f1 | sort -u; }

[ -e "$pristine/others/ready" ] || prepare_root "$(libraries_of_truss | paste -sd,)" &>"$pristine.prepare.log" ||
  skip "cannot install Debian; see $pristine.prepare.log"
source "$here/../scripts/isolated.sh"
source "$here/../scripts/lib.sh"
root=$WORK/root files=$WORK/layer/packages
trap 'umount -Rlq "$root"; rm -rf --one-file-system "$WORK"' EXIT
mkdir -p "$root" "$files/new"

pack_today() {
  cpack --config "$build/packaging.cmake" -B "$files/new" -D CPACK_COMPONENTS_ALL="libraries;member;tools" -D CPACK_DEBIAN_COMPRESSION_TYPE=zstd &&
    "$TRUSS_SOURCE/packaging/pack-rpm" "$build" "$(dpkg --print-architecture)" 1 "$files/new" &&
    "$TRUSS_SOURCE/packaging/pack-archive" "$build" "$files/truss-1-linux-test.tar.gz"
}

# convert_to_rpm NAME DEB...: packs the files of Debian packages, without their scripts, as NAME.rpm. The files remain in NAME.
convert_to_rpm() {
  local tree=$files/$1 deb
  for deb in "${@:2}"; do dpkg -x "$deb" "$tree"; done
  {
    printf '%s\n' "Name: $1" "Version: 1" "Release: 1" "Summary: test" "License: test" "AutoReqProv: no" %description %install "cp -a $tree/. %{buildroot}" %files
    find "$tree/usr" ! -type d -printf '/usr/%P\n'
  } >"$WORK/spec"
  rpmbuild -bb --quiet -D "_topdir $WORK/rpm" -D "_dbpath $WORK/rpm/db" -D '__os_install_post %{nil}' -D '__check_files %{nil}' -D '_build_id_links none' \
    -D '_binary_payload w0.gzdio' "$WORK/spec" && mv "$WORK"/rpm/RPMS/*/*.rpm "$files/$1.rpm"
}

# scenario TITLE: starts again from the pristine system.
scenario() {
  local changes device
  echo "--- $1"
  umount -Rlq "$root"
  changes=$(mktemp -dp "$WORK")
  mkdir "$changes"/{upper,work}
  mount -t overlay -o "lowerdir=$WORK/layer:$pristine,upperdir=$changes/upper,workdir=$changes/work,volatile" overlay "$root" || exit 1
  mount -t proc proc "$root/proc"
  for device in null urandom; do touch "$root/dev/$device" && mount --bind {,"$root"}/dev/$device; done
}

# step WHAT SCRIPT: runs the script in the scratch system, with the functions of other-packages-checks.sh.
step() {
  check "$1" chroot "$root" env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin HOME=/root DEBIAN_FRONTEND=noninteractive AWS_EC2_METADATA_DISABLED=true \
    bash -exc "cd /packages; source other-packages-checks.sh; $2"
}

cp "$here/other-packages-checks.sh" "$files"
check "today's files are packed" pack_today
for name in snapd bolt; do check "$name becomes an RPM" convert_to_rpm $name "$pristine/others/$name"_*.deb; done
[ "$failed" = 0 ] || finish

scenario "Debian packages after snapd and bolt"
step "snapd and bolt are installed" 'dpkg -i /others/*.deb'
step "Truss is installed" 'dpkg -i new/*.deb; names_are_taken'
step "the member serves a put, which is backed up and restored" 'backup_is_restored truss-'
step "units, help texts and suggestions reach Truss" 'units_reach_truss; suggestions_use truss-'
step "snapd and bolt are reinstalled" 'dpkg -i /others/*.deb; names_are_taken'
step "Truss is purged" 'dpkg -P truss-{tools,member,libs}; others_are_intact; no_link_remains'

scenario "Debian packages before snapd and bolt"
step "Truss is installed" 'dpkg -i new/*.deb; names_are_ours; suggestions_use ""'
step "snapd and bolt take the names" 'dpkg -i /others/*.deb; names_are_taken; backup_is_restored truss-'
step "Truss is reinstalled" 'dpkg -i new/truss-tools_*.deb; names_are_taken'
step "the names return when snapd and bolt are removed" 'dpkg -r snapd bolt; names_are_ours'
step "the removal deletes the links" 'dpkg -r truss-tools; no_link_remains'
step "apt installs all three together" 'apt-get install -y --no-install-recommends ./new/truss-tools_*.deb /others/*.deb; names_are_taken'

scenario "Debian packages alone"
step "a reinstallation keeps the names" 'dpkg -i new/*.deb; echo ARCHIVE=/a >>/etc/default/truss-archive; dpkg -i new/*.deb </dev/null; names_are_ours'
step "the short names back up and restore" 'backup_is_restored ""'
step "a removal during an upgrade deletes the links" 'dpkg -i new/*.deb; dpkg --unpack new/truss-tools_*.deb; dpkg -r truss-tools; no_link_remains'
step "a redirected link remains" 'dpkg -i new/truss-tools_*.deb; ln -sf true /usr/bin/snapctl; dpkg -P truss-tools; test -L /usr/bin/snapctl; no_link_remains'

scenario "DPKG_ROOT"
step "only the other root gets links and a user" 'mkdir -p /other/{etc,var/lib/dpkg}; cp /etc/{passwd,group} /other/etc; dpkg_elsewhere -i new/*.deb
  /other/usr/bin/snapctl --version; grep ^truss: /other/etc/passwd; fails id truss; no_link_remains'
step "only the other root loses its links" 'dpkg -i new/*.deb; dpkg_elsewhere -P truss-{tools,member,libs}; test ! -e /other/usr; names_are_ours
  systemctl is-enabled truss-member'

scenario "RPM"
step "Truss is installed" 'rpm -U new/*.rpm; names_are_ours'
step "a reinstallation keeps the names" 'rpm --reinstall new/*.rpm; names_are_ours'
step "snapd and bolt take the names" 'rpm -U {snapd,bolt}.rpm; names_are_taken'
step "Truss is removed" 'rpm -e truss; others_are_intact; no_link_remains'
step "Truss is installed after them" 'rpm -U new/*.rpm; names_are_taken; units_reach_truss; backup_is_restored truss-'
step "the names return when snapd and bolt are removed" 'rpm -e snapd bolt; names_are_ours'
step "the removal deletes the links" 'rpm -e truss; no_link_remains'

scenario "tarball"
# Unlike a released tarball, this one is not static, so it needs the runtime library of the compiler.
cp "$(ldd "$build/bin/member" | grep -oP '=> \K\S+/libstdc\+\+\S+')" "$root/usr/local/lib" && ldconfig -r "$root" || exit 1
unpack=$(block guides/install unpack) plain_tar='tar -xf truss-*.tar.gz -C /usr/local --strip-components=1'
step "tar alone provides both names" 'tar -xf truss-*.tar.gz -C /opt --strip-components=1; PATH=/opt/bin:$PATH; suggestions_use ""; truss-boltctl --version'
step "the installation replaces the copies with links" "$plain_tar; $unpack; names_are_ours"
step "the names are released for snapd and bolt" "dpkg -i /others/*.deb; $(block guides/install short-names); names_are_taken"
step "the installation stops hiding snapd and bolt" "$plain_tar; $unpack; names_are_taken; backup_is_restored truss-"
step "another program in /usr/local remains" "cp /usr/bin/boltctl /usr/local/bin; $unpack; cmp /usr/{,local/}bin/boltctl"
finish
