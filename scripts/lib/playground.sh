# Bash functions shared by scripts/run and scripts/cluster3. Source this file after common.sh.
DATA=${TRUSS_DATA:-$TRUSS_ROOT/build}
PROGRAMS=${TRUSS_BIN:-$TRUSS_ROOT/build/release/bin}
MEMBER=$PROGRAMS/member

# have_program NAME: builds the program. If TRUSS_BIN is set, it checks that this directory contains the program instead.
have_program() {
  if [ -n "${TRUSS_BIN:-}" ]; then
    [ -x "$PROGRAMS/$1" ] || { say "no $1 program found in $TRUSS_BIN: set TRUSS_BIN to the absolute path of the directory that contains the programs"; exit 2; }
    return
  fi
  provide_build
  [ "$1" != member ] || provide_client
  [ -x "$PROGRAMS/$1" ] || say "building the optimized $1; the first build takes several minutes"
  build release "$1"
}

# answers PORT PATH: succeeds if a plain HTTP GET of PATH on 127.0.0.1 returns status 200.
answers() (
  exec 2>/dev/null 3<>"/dev/tcp/127.0.0.1/$1" || exit 1
  printf 'GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n' "$2" >&3
  read -r -t 1 _ status _ <&3 && [ "$status" = 200 ]
)

runs() { kill -0 "$1" 2>/dev/null; }

# client_hint: prints the command that puts etcdctl into PATH, or where to get it, if the user's shell lacks it.
client_hint() {
  local found
  found=$(command -v etcdctl) || { echo "  # Install etcdctl first. Most distributions have it in the package etcd or etcd-client."; return; }
  [[ $found != "$CONDA_ROOT"/* ]] || printf '  export PATH=$PATH:%q\n' "${found%/*}"
}
