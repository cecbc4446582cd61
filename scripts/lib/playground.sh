# Sourced after common.sh by scripts/run and scripts/cluster3. Bash.
DATA=${TRUSS_DATA:-$TRUSS_ROOT/build}
MEMBER=${TRUSS_BIN:-$TRUSS_ROOT/build/release/bin}/member

# have_member: builds it, unless TRUSS_BIN names a folder that has one
have_member() {
  if [ -n "${TRUSS_BIN:-}" ]; then
    [ -x "$MEMBER" ] || { say "no member in $TRUSS_BIN: give TRUSS_BIN the whole path of the programs' folder"; exit 2; }
    return
  fi
  install_missing build run
  [ -x "$MEMBER" ] || say "building the member, optimised: some minutes the first time"
  build release member
}

# answers PORT PATH: by plain HTTP, with status 200
answers() (
  exec 2>/dev/null 3<>"/dev/tcp/127.0.0.1/$1" || exit 1
  printf 'GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n' "$2" >&3
  read -r -t 1 _ status _ <&3 && [ "$status" = 200 ]
)

runs() { kill -0 "$1" 2>/dev/null; }
