#!/bin/bash
# As damaged.sh, for what copying, transfers and full disks do to a member's files.
source "$(dirname "$0")/lib.sh"
need_oracle
source "$(dirname "$0")/damage.sh"
choose_ports
make_members
segments=("$WORK"/purged/member/wal/*.wal)
purged_to=$((16#$(basename "${segments[0]}" .wal | cut -d- -f2)))

# --- the log
from made
: >"$LOG"
judged "the only segment is empty" UNKNOWN 150 'whose log it is'
from small
: >"$LOG"
judged "the newest segment is empty" UNKNOWN 150 'has lost its head'
from made
(head -c 5000 "$LOG" && printf xyz && tail -c +5001 "$LOG") >"$WORK/longer"
cp "$WORK/longer" "$LOG"
judged "three bytes too many in the middle of the log" COVERED 150
from made
# From the first entry on: whether a line ends in what says whose log it is, is chance.
first=$(offset_of 1)
(head -c "$first" "$LOG" && tail -c +$((first + 1)) "$LOG" | sed 's/\r*$/\r/') >"$WORK/text"
cp "$WORK/text" "$LOG"
judged "the log was copied as text" COVERED 150
from small
segments=("$D"/member/wal/*.wal)
mv "${segments[3]}" "$WORK/third" && mv "${segments[4]}" "${segments[3]}" && mv "$WORK/third" "${segments[4]}"
judged "two segments have each other's names" SAFE-TRIM 150

# --- the db
from purged
truncate -s $(($(stat -c %s "$DB") / 2)) "$DB"
judged "the db is cut short, and the log is purged" "UNKNOWN 1..$((purged_to - 1))" 150 'damaged'
from purged
truncate -s 8192 "$DB"
judged "nothing but its metas is left of the db, and the log is purged" "UNKNOWN 1..$((purged_to - 1))" '' 'damaged'
from made
gzip -c "$WORK/made/member/snap/db" >"$DB"
judged "the db is compressed" SAFE-TRIM 150 'compressed with gzip'
from made
head -c 20000 "$WORK/half/member/snap/db" | dd of="$DB" conv=notrunc status=none
judged "the first pages of an older db lie over the newer" SAFE-TRIM 150
from made
head -c 32 /dev/urandom >>"$DB"
judged "a snapshot's hash behind the db" CLEAN 150

# --- files that are sound, and don't belong together
from made
snapctl restore "$WORK/half" --data-dir "$WORK/backup" >/dev/null
cp "$WORK/backup/member/snap/db" "$DB"
judged "a restored db beside the old log" UNKNOWN 75 "doesn't belong to this log"

# --- bits that no reader looks at
from made
at=$(($(offset_of 60) + 7))
printf '%b' "\\x$(printf %02x $(($(od -An -tu1 -j$at -N1 "$LOG") ^ 0x78)))" | dd of="$LOG" bs=1 seek=$at conv=notrunc status=none
judged "spare bits of a frame's length" CLEAN 150

# --- a db that is cut short, without its log
head -c $(($(boltctl pages "$DB" | awk '$2 == "leaf" { last = $1 } END { print last }') * 4096)) "$DB" >"$WORK/short.db"
boltctl salvage "$WORK/short.db" --dry-run >"$WORK/said" 2>&1
grep -qE 'what came after [0-9]+ is not known|^revisions missing: *[0-9]' "$WORK/said" ||
  fail "salvage says nothing of what came after the cut: $(cat "$WORK/said")"
[ "$FAILED" = 0 ]
