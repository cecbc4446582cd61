#!/bin/bash
# A member whose data was wiped refuses to start under its old identity, and comes back by --rejoin: beside real etcd, with users.
source "$(dirname "$0")/lib.sh"
need_oracle

gone() { ! kill -0 "${PID[$1]}" 2>/dev/null; }
# ends i PATTERN: with exit code 1 and these last words
ends() {
  soon gone "$1" || return 1
  wait "${PID[$1]}"
  local code=$?
  PID[$1]=
  [ "$code" = 1 ] && tail -n 1 "${LOG[$1]}" | grep -q -- "$2"
}
wipe() { halt "$1" && rm -rf "${DATA[$1]}" "${LOG[$1]}"; }
rejoined() { soon grep -q 'votes again' "${LOG[$1]}"; }
three_voters() { [ "$(at 1 member list | grep -v "^$OLD" | grep -c ', started, .*false$')" = 3 ]; }

new_cluster real ours ours || exit 1
at 1 put kept value >/dev/null
status 3 && printf -v OLD %x "$MEMBER"
ADVICE="already been bootstrapped.*--rejoin.*etcdctl member remove $OLD"

place 4 ours
launch 4 --name m3 --rejoin
expect "--rejoin leaves a member alone that runs" ends 4 'm3 is running'
wipe 3
INITIAL_STATE=existing launch 3
expect "wiped, it refuses to join" ends 3 "$ADVICE" || exit 1
launch 3
expect "and to found" ends 3 "$ADVICE"
expect "and has written nothing" test ! -e "${DATA[3]}"

kill -STOP "${PID[1]}" "${PID[2]}"
launch 3
soon grep -q 'started the server' "${LOG[3]}"
kill -CONT "${PID[1]}" "${PID[2]}"
expect "if nobody answered at its start, it ends when somebody does" ends 3 "$ADVICE"
launch 3 --rejoin
expect "--rejoin brings it back" rejoined 3 || exit 1
expect "as a voter with a new id" soon three_voters
serves 3
expect "with all data" same_hashes
halt 3
launch 3 --rejoin
expect "with data the flag does nothing" serves 3

status 3 && printf -v OLD %x "$MEMBER"
{ at 1 user add root:secret && at 1 user grant-role root root && at 1 auth enable; } >/dev/null 2>&1
wipe 3
launch 3 --rejoin
expect "with users it needs a login" ends 3 --rejoin-user
printf '\xef\xbb\xbfsecret\r\n' >"$WORK/password"
launch 3 --rejoin --rejoin-user root --rejoin-password-file "$WORK/password"
expect "and comes back with one" rejoined 3
ETCDCTL_USER=root:secret expect "as a voter with a new id" soon three_voters
exit "$FAILED"
