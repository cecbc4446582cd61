#!/bin/bash
# image.sh BUILD_DIR: buildah makes an image of packaging/Containerfile from the packages there, on a Debian from debootstrap
# in place of the registry's, and the image's command serves clients. Needs root and the registry of Debian's packages.
set -uo pipefail
build=$(realpath "$1")
source "$(dirname "$0")/../scripts/lib.sh"
passed=0 failed=0
check() { # check WHAT COMMAND...
  local what=$1
  shift
  if "$@" >"$WORK/out" 2>&1; then
    echo "ok: $what" && passed=$((passed + 1))
  else
    echo "FAILED: $what: $(tail -n 5 "$WORK/out")" && failed=$((failed + 1))
  fi
}
[ "$(id -u)" = 0 ] || { echo "SKIPPED: images are built by root here"; exit 0; }
for program in buildah debootstrap; do command -v "$program" >/dev/null || { echo "SKIPPED: no $program"; exit 0; }; done
need_oracle
ls "$build"/packages/truss-member_*.deb >/dev/null 2>&1 || { echo "FAILED: no packages: cmake --build $build --target package"; exit 1; }

export STORAGE_DRIVER=vfs BUILDAH_ISOLATION=chroot
images() { buildah --root "$WORK/images" --runroot "$WORK/run" "$@"; }
debootstrap --variant=minbase bookworm "$WORK/debian" >"$WORK/out" 2>&1 || { echo "SKIPPED: debootstrap can't reach Debian"; exit 0; }
base=$(images from scratch)
images add -q "$base" "$WORK/debian" / >/dev/null && images commit -q "$base" docker.io/library/debian:12-slim >/dev/null
check "the image is built" images build --pull-never -t truss -f "$TRUSS_SOURCE/packaging/Containerfile" "$build/packages"

# its own command, and flags in place of those below the name
container=$(images from --pull-never localhost/truss)
mapfile -t words < <(images inspect --type image --format '{{range .OCIv1.Config.Entrypoint}}{{println .}}{{end}}' localhost/truss | grep .)
choose_ports
images run "$container" -- "${words[@]}" --data-dir=/var/lib/truss --listen-client-urls="http://$ENDPOINT" \
  --advertise-client-urls="http://$ENDPOINT" --listen-peer-urls="http://127.0.0.1:$PEER_PORT" \
  --initial-advertise-peer-urls="http://127.0.0.1:$PEER_PORT" --initial-cluster="default=http://127.0.0.1:$PEER_PORT" >"$WORK/member.log" 2>&1 &
SERVER_PID=$!
check "it serves" soon ctl put greeting hello
member=$SERVER_PID
while child=$(pgrep -P "$member" | head -n 1) && [ -n "$child" ]; do member=$child; done # the innermost is the member
check "as a user of its own" test "$(stat -c %u "/proc/$member")" = "$(images run "$container" -- id -u truss)"
check "the name etcd works" images run "$container" -- etcd --version
kill -TERM "$member"
wait "$SERVER_PID"
SERVER_PID=
echo "$passed passed, $failed failed, 0 skipped"
exit $((failed > 0))
