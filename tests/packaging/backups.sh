#!/bin/bash
# backups.sh PACKAGES_DIR: runs the commands of the continuous backup guides on a clean Debian machine that has Debian's etcd and
# the Truss tools, but not the Truss server. Needs root, debootstrap and Debian's package repository.
source "$(dirname "$0")/../scripts/lib.sh"
source "$(dirname "$0")/../scripts/checks.sh"
source "$(dirname "$0")/machine.sh"
[ "$(id -u)" = 0 ] || skip "packages are installed by root"
need debootstrap unshare nsenter ip
root=$TRUSS_SOURCE/build/clean-root
trap 'halt 2>/dev/null; rm -rf "$WORK"' EXIT

typed() { inside env EDITOR=true bash -ec "cd /root; editor() { test -f \"\$1\"; }; $1"; }
# page NAME [LINES]: prints the block NAME of continuous-backup.md or point-in-time-restore.md.
# '10m ago' becomes `moment`, a time at which the key had the right value.
page() {
  local guide
  guide=$(cd "$TRUSS_SOURCE/docs" && grep -lx "\`\`\`sh $1" guides/*.md)
  block "${guide%.md}" "$1" | sed -n "${2:-1,\$}p" | sed "s/'10m ago'/$moment/"
}
# archiving COMMAND DIRECTORY: starts the command in the background and waits until the archive has a base.
archiving() {
  typed "$1 >>archivers.log 2>&1 & echo \$! >>archivers"
  soon typed "snapctl verify $2 && ls $2/*/*.base"
}
archived() { says "$1" typed "snapctl history /mnt/backup/etcd --only config"; }

[ -x "$root/lib/systemd/systemd" ] || make_root "$root" systemd systemd-sysv dbus || skip "debootstrap can't reach Debian"
rm -rf "$root/packages"
mkdir "$root/packages"
cp "$1"/truss-{libs,tools}_*.deb "$root/packages" || exit 1
debs=("$root"/packages/*.deb)
download "$root" "${debs[@]#"$root"}" etcd-server etcd-client || skip "apt can't reach Debian"
boot "$root" "$WORK/machine" || exit 1
check "Debian's etcd and the tools are installed" typed "apt-get install -y --no-install-recommends /packages/*.deb etcd-server etcd-client"

moment=now
check "an archive begins" archiving "$(page archive-start)" /mnt/backup/etcd
check "keys are made" typed "$(page archive-keygen)"
check "an encrypted archive begins" archiving "$(page archive-encrypted)" /mnt/backup/secret

# The bucket is a mock in the machine's own network.
"$TRUSS_SOURCE/scripts/certificates" "$WORK/pki" s3=s3.example.org 2>/dev/null
typed "cat >s3-ca.crt; echo 127.0.0.1 s3.example.org >>/etc/hosts" <"$WORK/pki/ca.crt"
nsenter --target "$MACHINE" --net --pid python3 "$(dirname "$0")/bucket.py" "$WORK/pki/s3" eu-central-1 >"$WORK/keys" &
soon grep -q AWS "$WORK/keys"
keys="export $(cat "$WORK/keys") AWS_CA_BUNDLE=s3-ca.crt; $(page archive-bucket 1)"$'\n'
typed "$keys $(page archive-bucket 2) >>archivers.log 2>&1 & echo \$! >>archivers"

typed "etcdctl put config right" >/dev/null
check "an archive in a bucket, reached by HTTPS, has a change" soon says right typed "$keys snapctl get s3://backups/etcd --only config"
check "the archive in a directory has the change" soon archived right
moment=$(date -u +%FT%T.%3NZ)
typed "etcdctl put later entry; etcdctl del config; etcdctl put last word" >/dev/null
check "it also has the last change" soon says word typed "snapctl get /mnt/backup/etcd --only last"

check "the archive is current" typed "$(page archive-status)"
check "a dry run counts the keys" says keys: typed "$(page archive-dry-run)"
check "a base is taken on request" says .base typed "$(page archive-base)"
check "prune shows what has expired" says "expired bases" typed "$(page archive-prune-dry-run)"
check "the past is restored" typed "$(page archive-restore-at 1)"
check "with the key" says right typed "snapctl get default.etcd --only config"
check "the encrypted archive is restored" typed "$(page archive-restore-at 2)"
check "several members are restored" typed "$(page archive-restore-members); ls restored/m3.etcd/member/snap/db"
check "history lists the change" says right typed "$(page archive-find-key 1)"
check "get gives the value" says right typed "$(page archive-find-key 2)"
check "diff names the key" says config typed "$(page archive-find-key 3)"
check "undelete runs" typed "$(page archive-undelete)"
check "and the key is back" says right typed "etcdctl get config"
check "and archived" soon says right typed "snapctl get /mnt/backup/etcd --only config"
check "a drill passes on Debian's etcd" typed "$(page archive-drill); grep -x 'truss_archive_drill_success.* 1' drill.prom"

check "Debian's etcd is restored" typed "$(page archive-restore-debian)"
check "it has the key" soon says right typed "etcdctl get config"
check "the archiver continues in a new timeline" soon typed "ls /mnt/backup/etcd/timeline-000002/*.base"
check "the archivers stop" typed 'kill $(cat archivers)'

check "the service starts" typed "$(page archive-service)"
check "it archives" soon says right typed "snapctl get /var/backups/truss"
check "and its drill passes" soon typed "systemctl start truss-drill.service"
[ "$failed" = 0 ] || typed "tail archivers.log; journalctl --no-pager -n 20 -u truss-drill -u etcd"
finish
