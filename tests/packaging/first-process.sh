#!/bin/bash
# first-process.sh DIR CHANGES: in fresh namespaces, makes DIR the root and becomes its systemd (machine.sh). What it changes goes to
# CHANGES.
set -e
dir=$1 changes=$2
mount --make-rprivate /
mkdir -p "$changes/upper" "$changes/work"
mount -t overlay -o "lowerdir=$dir,upperdir=$changes/upper,workdir=$changes/work" overlay "$dir"
mount -t proc proc "$dir/proc"
mount -t sysfs -o ro sysfs "$dir/sys"
mount -t cgroup2 cgroup2 "$dir/sys/fs/cgroup"
mount -t tmpfs -o mode=755 tmpfs "$dir/run"
mount -t tmpfs -o mode=755 tmpfs "$dir/dev"
for device in null zero full random urandom tty; do
  touch "$dir/dev/$device"
  mount --bind "/dev/$device" "$dir/dev/$device"
done
mkdir "$dir/dev/pts" "$dir/dev/shm"
mount -t devpts -o newinstance,ptmxmode=0666 devpts "$dir/dev/pts"
mount -t tmpfs tmpfs "$dir/dev/shm"
ln -s pts/ptmx "$dir/dev/ptmx"
ln -s /proc/self/fd "$dir/dev/fd"
ip link set lo up
cd "$dir"
mkdir -p mnt/host
pivot_root . mnt/host
umount -l /mnt/host
exec env -i container=truss PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd
