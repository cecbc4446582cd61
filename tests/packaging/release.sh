#!/bin/bash
# release.sh DIR: tests the files that scripts/release collected in DIR, for this machine's architecture. Each one is unpacked
# outside the checkout and serves a put, and the packages are installed on clean machines. Needs root and the Debian package registry.
# A test that is skipped counts as failed, because these files are about to be published.
source "$(dirname "$0")/../scripts/lib.sh"
source "$(dirname "$0")/../scripts/checks.sh"
here=$TRUSS_SOURCE/tests/packaging arch=$(dpkg --print-architecture)
[ -x "$ETCDCTL" ] || { echo "FAILED: etcdctl is not in $ORACLE; run: bash -c 'source scripts/lib/common.sh && oracle'"; exit 1; }
cd "$1" || exit 1
tarball=$(find "$PWD" -name "truss-*-linux-$arch.tar.gz" ! -name '*-etcd-v*')
debs=("$PWD"/truss-{libs,member,tools}_*_"$arch".deb) rpm=$(echo "$PWD"/truss-*."$(uname -m)".rpm)

runs_completely() (set -o pipefail && "$@" 2>&1 | tee "$WORK/output" && ! grep -E '^SKIPPED|[1-9][0-9]* skipped' "$WORK/output")

# serves_a_put PROGRAM: starts the program with its default flags, apart from its ports and directory.
serves_a_put() (
  local client=http://$ENDPOINT peer=http://127.0.0.1:$PEER_PORT
  cd "$(mktemp -dp "$WORK")" || exit 1
  trap stop_server EXIT
  "$1" --{listen,advertise}-client-urls="$client" --{listen,initial-advertise}-peer-urls="$peer" --initial-cluster "default=$peer" &
  SERVER_PID=$!
  soon is_serving_or_has_exited && put greeting hello && says hello ctl get greeting
)

# check_server WHAT PROGRAM
check_server() {
  check "$1 serves a put" serves_a_put "$2"
  check "$1 has post-quantum key exchange" says "Post-Quantum Key Exchange: X25519MLKEM768" "$2" --version
}

# check_tree WHAT PREFIX SERVER: checks the programs and the manual below PREFIX. The tools are next to SERVER.
check_tree() {
  local tool
  check_server "$1" "$2/$3"
  for tool in walctl truss-snapctl truss-boltctl peerbench; do check "$1 has $tool" "$(dirname "$2/$3")/$tool" --version; done
  check "$1 has the whole manual, with working links" python3 "$here/check_manual.py" "$2/share/doc/truss"
}

# check_image FILE TRANSPORT:FILE[:NAME]: Docker's classic store reads the format of docker-archive. containerd and podman read oci-archive.
check_image() {
  local dir what="$1 as ${2%%:*}"
  dir=$(mktemp -dp "$WORK")
  check "$what is read" skopeo copy -q "$2" "oci:$dir/layout:image"
  check "$what is unpacked" umoci unpack --image "$dir/layout:image" "$dir/bundle"
  check_server "$what" "$dir/bundle/rootfs$(jq -r '.process.args[0]' "$dir/bundle/config.json")"
  check "$what has etcdctl" "$dir/bundle/rootfs/usr/local/bin/etcdctl" version
  rm -rf "$dir"
}

check "the checksums are correct" sha256sum --check SHA256SUMS
check "the checksums cover every file" diff <(awk '{ print $2 }' SHA256SUMS | sort) <(find . -type f ! -name SHA256SUMS -printf '%P\n' | sort)
choose_ports

mkdir "$WORK"/{deb,rpm,tarball,packages}
for deb in "${debs[@]}"; do dpkg -x "$deb" "$WORK/deb"; done
check_tree "the set of Debian packages" "$WORK/deb/usr" bin/member
rpm2archive - <"$rpm" | tar -xzC "$WORK/rpm"
check_tree "the RPM" "$WORK/rpm/usr" bin/member
tar -xf "$tarball" -C "$WORK/tarball" --strip-components=1
check_tree "the tarball" "$WORK/tarball" bin/member

shopt -s nullglob
for file in truss-*-etcd-v*-linux-"$arch".tar.gz; do
  mkdir "$WORK/$file"
  tar -xf "$file" -C "$WORK/$file" --strip-components=1
  check_tree "$file" "$WORK/$file" etcd
done
images=(truss-*-image.tar)
check "there is an image" test ${#images[@]} -gt 0
for file in "${images[@]}"; do
  name=$(tar -xOf "$file" index.json | jq -r '.manifests[0].annotations["io.containerd.image.name"]')
  check_image "$file" "oci-archive:$file"
  check_image "$file" "docker-archive:$file:$name-$arch"
done

export TRUSS_BIN=$WORK/tarball/bin
cp "${debs[@]}" "$WORK/packages"
check "the tarball passes the TLS tests" runs_completely "$TRUSS_SOURCE/scripts/e2e" "$TRUSS_SOURCE/tests/e2e/tls"
check "the tarball needs nothing from the system" runs_completely "$here/archive.sh" "$tarball"
check "the RPM is installed, upgraded and removed" runs_completely "$here/rpm.sh" "$rpm"
check "the Debian packages and the tarball form a cluster" runs_completely "$here/three-machines.sh" "$WORK/packages" "$tarball"
finish
