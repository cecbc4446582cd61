# The RPM of the static programs. pack-rpm stages the files in %%{staged}, and lists them in %%{staged}.files.
Name: truss
Version: %{truss_version}
Release: 1
Summary: etcd-compatible server, and tools for etcd's files
License: Apache-2.0
AutoReqProv: no

# The programs are already stripped, and may be for another architecture.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_filedigest_algorithm 8
%global _binary_payload w6.gzdio
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

%description
The server, member, serves etcd's v3 API and uses etcd's data directory format.
walctl, boltctl and snapctl inspect, check and repair a member's files.
peerbench measures the peer channels and finds a cluster's bottleneck.

%install
cp -a '%{staged}/.' '%{buildroot}'

%files -f %{staged}.files
%defattr(-,root,root)

# As is usual for an RPM, the installation enables no service, so it cannot take the port of an etcd.
%post
if command -v systemd-sysusers >/dev/null; then systemd-sysusers truss.conf || true; fi
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi

# The package does not own the names snapctl and boltctl, so it links them when the transaction has installed all other packages.
%posttrans
/usr/share/truss/short-names update

%triggerin -- snapd, bolt
/usr/share/truss/short-names update

%triggerpostun -- snapd, bolt
[ ! -x /usr/share/truss/short-names ] || /usr/share/truss/short-names update

# In the next two scripts, $1 is the number of versions that remain: 0 after a removal, and 1 after an upgrade.
%preun
[ "$1" != 0 ] || /usr/share/truss/short-names remove || true
if [ "$1" = 0 ] && command -v systemctl >/dev/null; then
  units="truss-member.service truss-archive.service truss-drill.timer"
  systemctl --quiet disable $units || true
  if [ -d /run/systemd/system ]; then systemctl stop $units || true; fi
  grep -ls '^ExecStart=/usr/bin/member' /etc/systemd/system/etcd*.service.d/*.conf | while read -r file; do
    echo "truss: $file runs /usr/bin/member, which is being removed, so that service cannot start again."
    echo "truss: to return to etcd, delete that file, run systemctl daemon-reload, and restart the service."
  done
fi

# A member is not ready until its cluster has a quorum. The timeout keeps that wait from blocking the upgrade.
%postun
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || true
[ "$1" = 0 ] || timeout 60 systemctl try-restart truss-member.service truss-archive.service ||
  echo "truss: a service is not ready yet; check its log with: journalctl -u truss-member -u truss-archive"
