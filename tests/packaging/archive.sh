#!/bin/bash
# archive.sh ARCHIVE: its programs in a root that has nothing else, and beside settings that name modules of another C library.
source "$(dirname "$0")/../scripts/isolated.sh"
source "$(dirname "$0")/../scripts/lib.sh"
source "$(dirname "$0")/../scripts/checks.sh"
need_oracle
need python3 strace
root=$WORK/root ENDPOINT=127.0.0.1:2379
mkdir "$root"
# TRUSS_OTHER_ROOT: the files of another system, in place of none
[ -z "${TRUSS_OTHER_ROOT:-}" ] || cp -a "$TRUSS_OTHER_ROOT/." "$root"
tar -xf "$1" -C "$root" --strip-components=1 --keep-directory-symlink || exit 1
there() { chroot "$root" "/bin/$1" "${@:2}"; }

for program in member walctl truss-snapctl truss-boltctl peerbench; do
  check "$program runs" there $program --version
  check "with manual and completion" ls "$root"/share/{man/man1/$program.1,bash-completion/completions/$program}
done
check "the alert rules and the dashboard are there" ls "$root"/share/truss/monitoring/truss-{alerts.yml,dashboard.json}
runbook=$(sed -n 's|.*"file:///usr/local\(.*\)" }}\(.*\)#trussmemberdown.*|\1\2|p' "$root/share/truss/monitoring/truss-alerts.yml")
check "the alerts link to the manual in the archive" test -f "$root$runbook"
check "licences are there" ls "$root"/share/doc/truss/{LICENSE,licences/{libssl-dev,libc6-dev,gcc-runtime,LGPL-2.1}}
openssl=$(grep -aoP -m 1 'OpenSSL \K3\.\d+\.\d+' "$root/bin/member" | head -n 1)
check "the bill of materials names the linked OpenSSL" grep -qF "pkg:deb/debian/openssl@$openssl-" "$root/share/doc/truss/licences/truss.cdx.json"

# --- alone, with the system calls that came after Linux 4.14 refused -------------------------------------------------------------
newer='/^(rseq|clone3|close_range|openat2|faccessat2|epoll_pwait2|futex_waitv|process_madvise|io_pgetevents|pidfd_.*|io_uring_.*)$'
old_kernel=(strace -D -f -qq -o /dev/null -e "trace=$newer" -e "inject=$newer:error=ENOSYS" chroot "$root")
"${old_kernel[@]}" /bin/member >"$WORK/member.log" 2>&1 &
SERVER_PID=$!
check "a member serves without flags" soon ctl put greeting hello
check "a watch by WebSocket" says '"value":"aGVsbG8="' python3 "$(dirname "$0")/watch_greeting.py" 2379
check "snapctl saves" "${old_kernel[@]}" /bin/snapctl save /backup.db --endpoints localhost:2379
check "and restores" "${old_kernel[@]}" /bin/snapctl restore /backup.db --data-dir /restored
stop_server
check "walctl reads its log" there walctl fsck /default.etcd
check "boltctl its database" there boltctl check /default.etcd
check "walctl can detach a thread" there walctl reset-members /default.etcd --initial-cluster default=http://localhost:2380

# --- three by SRV records, with TLS ----------------------------------------------------------------------------------------------
mkdir -p "$root/etc/pki/tls/certs"
echo 'hosts: myhostname resolve [!UNAVAIL=return] files dns' >"$root/etc/nsswitch.conf"
echo 'nameserver 127.0.0.1' >"$root/etc/resolv.conf"
echo '127.0.0.1 by-file.example.test' >"$root/etc/hosts"
python3 "$TRUSS_SOURCE/tests/harness/name_server.py" _etcd-server-ssl._tcp.example.test:2380,2480,2580 >"$WORK/names" &
soon grep -q ready "$WORK/names"
"$TRUSS_SOURCE/scripts/certificates" "$root/pki" 'member=*.example.test,example.test'
opening=(strace -D -f -qq -A -o "$WORK/opened" --seccomp-bpf -e trace=openat chroot "$root")
for port in 2380 2480 2580; do
  "${opening[@]}" /bin/member --name m$port --discovery-srv example.test \
    --listen-peer-urls https://127.0.0.1:$port --initial-advertise-peer-urls https://m$port.example.test:$port \
    --{listen,advertise}-client-urls=https://127.0.0.1:$((port - 1)) --peer-trusted-ca-file /pki/ca.crt \
    --{,peer-}{cert-file=/pki/member.crt,key-file=/pki/member.key} >>"$WORK/member.log" 2>&1 &
done
ENDPOINT=https://127.0.0.1:2379
check "members find each other by SRV" soon says ':2579 is healthy' ctl endpoint health --cluster --cacert "$root/pki/ca.crt"

unset SSL_CERT_FILE SSL_CERT_DIR
saves_from() { "${opening[@]}" /bin/snapctl save "/$1.db" --endpoints "https://$1.example.test:2379"; }
check "an unknown authority is refused" says "signed by an untrusted CA" saves_from by-file
cp "$root/pki/ca.crt" "$root/etc/pki/tls/certs/ca-bundle.crt"
check "the system's authorities count, where RHEL has them" saves_from by-file
check "names are found by DNS" saves_from m2380
check "no module was looked for" fails grep libnss "$WORK/opened"
[ "$failed" = 0 ] || tail "$WORK/member.log"
finish
