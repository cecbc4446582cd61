#!/bin/bash
# scripts/run and scripts/cluster3 as a newcomer meets them: the test runs the commands that they suggest.
source "$(dirname "$0")/isolated.sh"
source "$(dirname "$0")/lib.sh"
source "$(dirname "$0")/checks.sh"
need_oracle
export TRUSS_BIN TRUSS_DATA="$WORK/my data" PATH=$TRUSS_BIN:$ORACLE:$PATH ETCDCTL_COMMAND_TIMEOUT=60s
scripts=$TRUSS_SOURCE/scripts screen=$WORK/screen

# begin SCRIPT FLAGS...: until it has said what to type
begin() {
  : >"$screen"
  "$scripts/$1" "${@:2}" >>"$screen" 2>&1 &
  SERVER_PID=$!
  soon grep -q Ctrl-C "$screen" || { cat "$screen"; return 1; }
}
# type_hints PATTERN: those that begin so
type_hints() { bash -ec "$(grep -E "^  ($1)" "$screen")"; }
page_is_there() { says '<html' curl -s "$(grep -om 1 'http://[^ ]*/ui' "$screen")"; }
all_stopped() { port_free 2379 && port_free 2479 && port_free 2579; }

check "run starts" begin run
check "its hints follow the log of the start" says "Ctrl-C" sed '1,/elected leader/d' "$screen"
check "and work" soon type_hints etcdctl
check "its page" page_is_there
stop_server

# The README's lines for the tools run in another directory, whose build/data is the directory that the member has just left.
mkdir "$WORK/checkout" && ln -s "$scripts" "$TRUSS_SOURCE/CMakeLists.txt" "$WORK/checkout" && ln -s "$TRUSS_DATA" "$WORK/checkout/build"
# The benchmark runs with shorter measurements, which change only its figures.
type_toolkit() (
  cd "$WORK/checkout" &&
    bash -ec "$(block ../README toolkit | sed 's/peerbench channels/& --duration 200ms --warm-up 50ms --saturation 200ms/')" >"$screen"
)
without_figures() { sed -E 's/[0-9][0-9.]*/N/g; s/[[:space:]]+/ /g' | tr '\n' ' '; }
shows_readme_output() {
  local line printed
  printed=$(without_figures <"$screen")
  while read -r line; do
    [[ $printed == *"$(without_figures <<<"$line")"* ]] || { echo "missing: $line"; cat "$screen"; return 1; }
  done < <(sed -n '/^These lines are from the output/,/^```$/p' "$TRUSS_SOURCE/README.md" | sed '1,3d; $d; /^The stream carries/s/ [0-9].*//')
  [[ $printed == *greeting* ]]
}
check "the README's lines for the tools work" type_toolkit
check "they print what the README shows" shows_readme_output
check "a tool reads paths from the caller's directory" says CLEAN env -C "$TRUSS_DATA" "$scripts/run" walctl fsck data

check "cluster3 starts" begin cluster3 --listen-metrics-urls http://127.0.0.1:9000
check "its hints work" soon type_hints 'export|etcdctl'
check "each member has metrics" curl -sf --fail-early http://127.0.0.1:9{0,1,2}00/metrics
check "its page" page_is_there
type_hints kill
check "a member's end is told" soon grep "t1 exited" "$screen"
stop_server
check "the others are stopped" all_stopped

check "cluster3 --tls starts" begin cluster3 --tls
check "its hints work" soon type_hints 'export|etcdctl'
check "its page" page_is_there
pki=$TRUSS_DATA/cluster3-tls/pki
check "a client with a certificate is served" curl -f --cacert "$pki/ca.crt" --cert "$pki/client.crt" --key "$pki/client.key" \
  https://127.0.0.1:2379/version
check "one without is not" fails curl --cacert "$pki/ca.crt" https://127.0.0.1:2379/version
stop_server KILL
check "the members end with the script" soon all_stopped

cp -r "$pki" "$WORK/before"
"$scripts/certificates" "$pki" t1=127.0.0.1 t2=other.test
check "a good certificate is kept" cmp {"$pki","$WORK/before"}/t1.crt
check "one with other hosts is made anew" openssl verify -CAfile "$WORK/before/ca.crt" -verify_hostname other.test "$pki/t2.crt"
check "keys are their owner's" says 600 stat -c %a "$pki/ca.key"
check "a path is no name" says "is not NAME" "$scripts/certificates" "$pki" ../x
check "a wrong flag is shown" says "no-such-flag" env TRUSS_DATA="$WORK/other" "$scripts/cluster3" --no-such-flag
check "a flag without its URL" says "needs URLs like" "$scripts/cluster3" --listen-metrics-urls
finish
