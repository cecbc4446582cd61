#!/bin/bash
# manifests.sh IMAGE: skopeo and umoci unpack the image, and its containers do what the compose file, the StatefulSet and kubeadm's
# pod of docs/guides/{containers,kubernetes,kubeadm}.md say. containers.py stands in for the engine and the kubelet. Needs root.
[ "$(id -u)" = 0 ] || { echo "SKIPPED: containers are run by root here"; exit 0; }
source "$(dirname "$0")/../scripts/isolated.sh"
source "$(dirname "$0")/../scripts/lib.sh"
source "$(dirname "$0")/../scripts/checks.sh"
need skopeo umoci file
here=$TRUSS_SOURCE/tests/packaging image=$1 python=$TRUSS_SOURCE/build/python/bin/python3
name=$(tar -xOf "$image" index.json | grep -om 1 'localhost/truss:[0-9.]*' | head -n 1)

unpack() { skopeo copy -q --override-arch "$1" "oci-archive:$image" "oci:$WORK/oci:$1" && umoci unpack --image "$WORK/oci:$1" "$WORK/$1"; }
for pair in amd64:x86-64 arm64:aarch64; do
  [[ ${TRUSS_IMAGE_ARCHS:-amd64 arm64} == *"${pair%:*}"* ]] || continue
  check "the image for ${pair%:*} is unpacked" unpack "${pair%:*}"
  for program in etcd etcdctl; do
    check "with its own $program" says "${pair#*:}" file -bL "$WORK/${pair%:*}/rootfs/usr/local/bin/$program"
  done
done

# containers MANIFEST COMMAND...
containers() { unshare --net --mount "$python" "$here/containers.py" "$WORK/$(dpkg --print-architecture)" "$name" "$WORK" "$@"; }
block guides/containers compose.yaml >"$WORK/compose.yaml"
block guides/kubernetes truss.yaml >"$WORK/truss.yaml"
check "certificates are made" env -C "$WORK" bash -ec \
  "$(block guides/tls tls-ca; block guides/tls tls-script; block guides/kubernetes statefulset-certificates)"
install -D -m 444 -t "$WORK/truss-tls" "$WORK"/pki/{ca.crt,truss.crt,truss.key}
for manifest in compose.yaml truss.yaml; do
  check "$manifest: probes pass, a key is put" containers "$WORK/$manifest" etcdctl put greeting hello
  sed -i -E 's/new( +# change to existing)/existing\1/' "$WORK/$manifest"
  check "$manifest: new containers have it" says hello containers "$WORK/$manifest" etcdctl get greeting
done

pod=$WORK/etc/kubernetes/manifests/etcd.yaml pki=/etc/kubernetes/pki/etcd
install -D "$here/kubeadm-etcd.yaml" "$pod"
"$TRUSS_SOURCE/scripts/certificates" "$WORK$pki" {server,peer}=10.0.0.1 healthcheck-client
choose_ports
TRUSS_LEVEL=3.5 start_server member "$WORK/var/lib/etcd" && put greeting hello || exit 1
stop_server
on_node() { block guides/kubeadm "$1" | sed "s| /etc/| $WORK/etc/|g" | bash -e; }
in_pod() { containers "$pod" etcdctl --cacert $pki/ca.crt --cert $pki/healthcheck-client.crt --key $pki/healthcheck-client.key "$@"; }
on_node kubeadm
check "kubeadm: the pod stays at 3.5" says '"version":"3.5' in_pod endpoint status -w json
on_node raise
check "kubeadm: until it is raised" soon says '"storageVersion":"3.6' in_pod endpoint status -w json
check "kubeadm: with its data" says hello in_pod get greeting

# --- The archiver's static pod. It shares the host's network with etcd, so its container runs next to etcd's here. A directory
# replaces the bucket, and a probe waits for the first base.
mkdir -p "$WORK/etc/truss"
"$TRUSS_BIN/snapctl" keygen "$WORK/etc/truss/archive.key" >/dev/null
block guides/continuous-backup archiver-pod | sed "s|REGISTRY/truss:VERSION|$name|; s|s3://backups/etcd|/var/tmp/archive|" | "$python" -c '
import sys, yaml
pod, more = yaml.safe_load(open(sys.argv[1])), yaml.safe_load(sys.stdin)["spec"]
probe = "snapctl restore --dry-run --from /var/tmp/archive --decrypt-with /archive/archive.key --data-dir /var/tmp/restored"
more["containers"][0]["startupProbe"] = {"exec": {"command": probe.split()}}
for part in ("containers", "volumes"):
    pod["spec"][part] += more[part]
yaml.safe_dump(pod, open(sys.argv[1], "w"))' "$pod"
check "archiver pod: it takes a base" in_pod put greeting again
check "archiver pod: it stores the last change" says again "$TRUSS_BIN/snapctl" get "$WORK/scratch-etcd/archive" --decrypt-with "$WORK/etc/truss/archive.key"
finish
