#!/bin/bash
# Members on small file systems that fill up, by their own data and by another program's: they refuse puts, do all else, and go
# on when space is back. Beside a real etcd, which has to end up with the same data.
if [ -z "${TRUSS_MOUNTS:-}" ]; then
  unshare -rm true 2>/dev/null || { echo "SKIPPED: no mount namespaces here"; exit 0; }
  TRUSS_MOUNTS=1 exec unshare -rm --propagation private "$0" "$@"
fi
source "$(dirname "$0")/lib.sh"
need_oracle
export ETCDCTL_COMMAND_TIMEOUT=15s
DISKS=()
trap 'kill_all; umount "${DISKS[@]}"; rm -rf "$WORK"' EXIT
head -c 1000000 /dev/zero | tr '\0' v >"$WORK/value"
NO_SPACE='database space exceeded'

# disk i MEGABYTES: for that member of the next cluster. Two log segments take 123 of them.
disk() {
  local dir=$WORK/$((CLUSTERS + 1))/m$1
  mkdir -p "$dir"
  mount -t tmpfs -o "size=$2m,mode=700" none "$dir" || { echo "SKIPPED: can't mount in a namespace"; exit 0; }
  DISKS+=("$dir")
}
fill() { cat /dev/zero >>"${DATA[$1]}/filler" 2>/dev/null; }
free_up() { rm "${DATA[$1]}/filler"; }
health() { asked "${ENDPOINTS[$1]}" "/health${3:-}" && [[ $REPLY =~ $2 ]]; }
puts() { well "${ENDPOINTS[$1]}" /v3/kv/put '{"key":"aw=="}'; }
refuses() { ! puts "$1" && [[ $REPLY == *"$NO_SPACE"* ]]; }
put_big() { at "$1" put "big/$RANDOM$RANDOM" <"$WORK/value"; }
compacts() { revision "$1" && at "$1" compaction --physical "$NUMBER"; }
logged() { grep -q "$2" "${LOG[$1]}"; }
until_refused() { while put_big 1; do :; done; refuses 1; }
until_paused() { put_big 3 && logged 1 'taking no entries'; }
follows() { status "$1" && [ "$LEADER" != 0 ] && [ "$LEADER" != "$MEMBER" ]; }
restarts() { halt "$1" KILL && launch "$1" && serves "$1"; }
has_next_segment() { [ -s "${DATA[$1]}/member/wal/0.tmp" ]; }
db_kilobytes() { du -k "${DATA[$1]}/member/snap/db" | cut -f 1; }

echo "alone"
# What deletions give back must stand well above the 16 MiB that a db's file keeps for growth.
disk 1 200
# The reserve of so small a disk is less than a busy machine may leave uncommitted in a usual batch.
ETCD_BACKEND_BATCH_LIMIT=2 new_cluster ours || exit 1
for _ in {1..24}; do put_big 1 >/dev/null; done
expect "/health warns beforehand" soon health 1 '200 OK.*nearly full'
expect "so does the log" soon logged 1 'nearly full'
expect "its own data fills the disk" until_refused || exit 1
expect "/health says so" health 1 '503.*disk is full'
expect "but not to who excludes NOSPACE" health 1 '200 OK' '?exclude=NOSPACE'
before=$(db_kilobytes 1)
expect "it starts on the full disk" restarts 1 || exit 1
expect "and still refuses" soon refuses 1
expect "the start took no space for the db's unwritten end" test "$(db_kilobytes 1)" -lt $((before + 8192))
# It is made anew in the background; a filler that came first would keep its space.
expect "it has its next segment again" soon has_next_segment 1
fill 1
expect "without a free byte it reads" reads 1
expect "deletes" at 1 del --prefix big/
expect "compacts" compacts 1
expect "and takes puts again by itself" soon puts 1
free_up 1
halt 1 KILL
rm "${DATA[1]}"/member/wal/*.tmp
fill 1
truncate -s -40M "${DATA[1]}/filler"
launch 1
expect "a start without room for the next segment refuses puts" soon refuses 1
free_up 1
expect "until there is room" soon puts 1
kill_all
rm -rf "${DATA[1]:?}"/*

echo "in a cluster"
disk 1 160
disk 2 200
ETCD_COMPAT=$LEVEL new_cluster ours ours real || exit 1
lead 1
soon has_next_segment 1 && soon has_next_segment 2
fill 1
expect "one full member refuses" soon refuses 1
expect "and hands the lead over" soon follows 1
expect "the others write on" soon puts 3
fill 2
expect "with a full majority real etcd refuses too" soon refuses 3
expect "deletions go on" soon at 1 del k
expect "so do compactions" compacts 2
halt 2 KILL
free_up 2
launch 2
expect "the alarm ends by itself, also after a restart" soon puts 3
expect "the full member stays behind rather than end" soon until_paused
free_up 1
expect "it catches up when space is back" soon puts 1
expect "all have the same data" same_hashes
exit "$FAILED"
