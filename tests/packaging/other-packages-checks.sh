# shellcheck shell=bash
# The checks that other-packages.sh runs inside its scratch system, with `set -e`.

fails() { ! "$@"; }
# Debian's rpm installs nothing without --force-debian, and its database does not know /bin/sh.
rpm() { command rpm --force-debian --nodeps "$@"; }
dpkg_elsewhere() { dpkg --root /other --force-script-chrootless --force-depends "$@"; }

# is_truss NAME: the program, the man page and the completions with this name belong to Truss.
is_truss() {
  local program
  program=$(command -v "$1")
  "$1" --version | grep 'Truss Commit'
  grep -q '"Truss"' "$(man -w "$1")"
  bash -c 'source "$0" && complete -p "$1"' "${program%/bin/*}/share/bash-completion/completions/$1" "$1"
  grep -x "#compdef $1" "${program%/bin/*}/share/zsh/site-functions/_$1"
  fish -c "source ${program%/bin/*}/share/fish/vendor_completions.d/$1.fish; complete -C '$1 --help-a'" | grep help-all
}

names_are_ours() {
  local name
  for name in snapctl boltctl; do
    is_truss $name
    is_truss truss-$name
    [ "$(command -v $name)" -ef "$(command -v truss-$name)" ]
  done
}

others_are_intact() {
  cmp "$(command -v snapctl)" /packages/snapd/usr/bin/snapctl
  cmp "$(command -v boltctl)" /packages/bolt/usr/bin/boltctl
  cmp "$(man -w boltctl)" /packages/bolt/usr/share/man/man1/boltctl.1.gz
  boltctl --version | grep '^bolt '
  snap help >/dev/null
}

no_link_remains() { [ -z "$(find /usr/{bin,share,local} -lname '*truss*')" ]; }

names_are_taken() {
  others_are_intact
  no_link_remains
  fails man -w snapctl
  is_truss truss-snapctl
  is_truss truss-boltctl
}

units_reach_truss() {
  local unit
  for unit in /usr/lib/systemd/system/truss-{archive,drill}.service; do
    "$(grep -oP '^ExecStart=\K\S+' "$unit")" --version | grep 'Truss Commit'
    is_truss "$(grep -oP '^Documentation=man:\K[^(]+' "$unit")"
  done
}

# suggestions_use PREFIX
suggestions_use() {
  walctl --help | grep " $1snapctl get"
  peerbench --help | grep " $1boltctl top"
  "$1snapctl" verify 2>&1 | grep -x "See: $1snapctl verify --help"
}

wait_for() { timeout 120 bash -c 'until "$@"; do sleep 0.2; done' wait "$@"; }
stop_jobs() { jobs -p | xargs -r kill; wait; }

# backup_is_restored PREFIX: the test has its own network, so the default ports are free.
backup_is_restored() {
  cd "$(mktemp -d)" || return
  trap stop_jobs EXIT
  member --data-dir first 2>first.log &
  wait_for etcdctl put greeting hello
  "$1snapctl" save backup.db
  "$1snapctl" archive --to archive &
  wait_for "$1snapctl" get archive greeting
  stop_jobs
  "$1boltctl" check backup.db
  walctl fsck backup.db 2>&1 | grep -x "next: $1snapctl verify backup.db"
  env PATH=/nonexistent "$(command -v "$1snapctl")" drill archive  # The drill must find the member in its own directory.
  "$1snapctl" restore backup.db --data-dir restored
  member --data-dir restored 2>restored.log &
  wait_for etcdctl endpoint health
  [ "$(etcdctl get greeting --print-value-only)" = hello ]
}
