#!/bin/bash
# manual.sh PACKAGES_DIR [IMAGE]: runs the blocks of the manual that need apt, systemd or a container engine, and the commands in its
# sentences, on a clean Debian machine. tests/e2e/manual runs the other blocks. Needs root, debootstrap and the Debian package registry.
source "$(dirname "$0")/../scripts/lib.sh"
source "$(dirname "$0")/../scripts/checks.sh"
source "$(dirname "$0")/machine.sh"
[ "$(id -u)" = 0 ] || skip "packages are installed by root"
need debootstrap unshare nsenter ip
root=$TRUSS_SOURCE/build/clean-root image=${2:-}
trap 'halt 2>/dev/null; rm -rf "$WORK"' EXIT
helpers=(curl man-db iproute2) engines=(podman skopeo containerd docker-registry jq)

# typed TEXT: in /packages, by somebody who answers yes
typed() { inside bash -ec "cd /packages; apt() { command apt -y --no-install-recommends \"\$@\"; }"$'\n'"$1"; }
# serve NAME TEXT: leaves it running, in a folder of its own
serve() { inside systemd-run --quiet --collect --unit "$1" -p RuntimeDirectory="$1" -p WorkingDirectory="/run/$1" bash -c "$2"; }
at() { echo "--listen-client-urls http://$1:2379 --advertise-client-urls http://$1:2379 --listen-peer-urls http://$1:2380 --initial-advertise-peer-urls http://$1:2380"; }
runs_etcd_service() { says "$1" typed 'readlink /proc/$(systemctl show -P MainPID etcd)/exe'; }

[ -x "$root/lib/systemd/systemd" ] || make_root "$root" systemd systemd-sysv dbus || skip "debootstrap can't reach Debian"
rm -rf "$root/packages"
mkdir -p "$root/packages/build/archives"
cp "$1"/truss-{libs,member,tools}_*.deb "$root/packages" || exit 1
cp -r "$TRUSS_SOURCE"/{docs,packaging/image/push} "$root/packages"
[ -z "$image" ] || cp "$image" "$root/packages/build/archives" || exit 1
debs=("$root"/packages/*.deb)
download "$root" "${debs[@]#"$root"}" etcd-server etcd-client "${helpers[@]}" ${image:+"${engines[@]}"} || skip "apt can't reach Debian"
boot "$root" "$WORK/machine" || exit 1
typed "apt install ${helpers[*]}; for i in 1 2 3 8 9; do ip address add 10.0.0.\$i/32 dev lo; done; echo 10.0.0.9 HOST >>/etc/hosts" &>"$WORK/log" ||
  { tail "$WORK/log"; exit 1; }

# --- install.md, migrate-from-etcd.md, containers.md ---------------------------------------------------------------------------------
check "the packages are installed" says OK typed "$(block guides/install debs; block guides/install install-check)"
typed 'mkdir /mnt/fast; printf "#!/bin/sh\nprintf \"[Service]\\\\nReadWritePaths=/mnt/fast\\\\n\" >\$1\n" >editor; chmod +x editor'
check "the unit is edited" typed "EDITOR=/packages/editor script -eqc '$(block guides/install edit)' /dev/null </dev/null; systemctl restart truss-member"
check "and has the directory" says /mnt/fast typed "systemctl show -P ReadWritePaths truss-member"
check "Debian's etcd comes" typed "apt purge truss-member; apt install etcd-server; etcdctl put from etcd"
check "it is taken over" typed "$(block guides/migrate-from-etcd migrate-install; block guides/migrate-from-etcd take-over); etcdctl put back truss"
check "by member" runs_etcd_service /usr/bin/member
check "and given back" typed "$(block guides/migrate-from-etcd give-back)"
check "to etcd" runs_etcd_service /usr/bin/etcd
check "with all" says $'back\ntruss\nfrom\netcd' typed "etcdctl get --prefix ''"

if [ -n "$image" ]; then
  typed "mkdir -p /var/lib/container{s,d}; for dir in /var/lib/container{s,d}; do mount -t tmpfs none \$dir; done; apt install ${engines[*]}
    printf '[[registry]]\nlocation = \"localhost:5001\"\ninsecure = true\n' >/etc/containers/registries.conf.d/own.conf
    printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: /run/registry}}\nhttp: {addr: \"127.0.0.1:5001\"}\n' >registry.yml" &>"$WORK/log"
  serve registry "docker-registry serve /packages/registry.yml"
  soon typed "curl -s localhost:5001/v2/" >/dev/null
  check "the image is loaded and pushed" typed "$(block guides/containers load; block guides/containers push | sed s/REGISTRY/localhost:5001/)"
  check "podman knows it" says localhost/truss typed "podman images"
  check "and runs it" typed "podman run -d --name c --network host --cgroups disabled --ulimit host localhost/truss:\$(podman images --format '{{.Tag}}') \
    etcd $(at 10.0.0.8) --initial-cluster default=http://10.0.0.8:2380"
  check "with etcdctl inside" soon typed "podman exec c etcdctl --endpoints 10.0.0.8:2379 endpoint health"
  archs=${TRUSS_IMAGE_ARCHS:-amd64 arm64}
  check "the registry has the image's last architecture" says "${archs##* }" typed "skopeo inspect --raw docker://localhost:5001/truss:\$(podman images --format '{{.Tag}}')"
  check "the release's script pushes it, and prints its digest" typed 'eval "$(./push build/archives/*.tar localhost:5001/team)"
    [ "$name" = localhost:5001/team/truss ] && skopeo inspect --raw "docker://$name@$digest" | grep '"${archs##* }"
  check "containerd takes it" says localhost/truss: typed "cd build/archives; $(block guides/kubeadm kubeadm-import); ctr -n k8s.io images ls -q"
fi

# --- a cluster with the addresses that the manual's sentences use -------------------------------------------------------------------
for i in 1 2 3; do
  serve "s$i" "member --name s$i $(at 10.0.0.$i) --initial-cluster s1=http://10.0.0.1:2380,s2=http://10.0.0.2:2380,s3=http://10.0.0.3:2380"
done
check "three members start" soon says "10.0.0.3:2379 is healthy" typed "etcdctl --endpoints 10.0.0.1:2379 endpoint health --cluster"

# --- files with the names that the manual gives them ---------------------------------------------------------------------------------
serve host "member $(at 10.0.0.9) --initial-cluster default=http://10.0.0.9:2380"
typed "mkdir /files" && check "files are made" soon typed "cd /files; rm -rf ./*; export ETCDCTL_ENDPOINTS=HOST:2379
  for key in KEY PREFIX/1 P/1; do etcdctl put \$key value; done; snapctl save FILE --endpoints HOST:2379; etcdctl del P/1
  timeout --preserve-status 3 snapctl archive --endpoints HOST:2379 --to ARCHIVE; snapctl verify ARCHIVE"
inside systemctl kill --signal STOP host
typed "cd /files; ln -s /packages/docs; cp -a /run/host/default.etcd DIR; cp -a DIR DATA-DIR
  cp DIR/member/snap/db db; for name in A B BACKUP backup.db; do cp FILE \$name; done"
inside systemctl kill --signal CONT host
# anew TEXT: in a copy of those
anew() { typed "rm -rf /tmp/files; cp -a /files /tmp; cd /tmp/files; $1"; }

# --- the commands in sentences and tables --------------------------------------------------------------------------------------------
in_sentences() {
  cat "$TRUSS_SOURCE"/README.md "$TRUSS_SOURCE"/docs/{,*/}*.md | awk '/^ *```/ { fenced = !fenced; next } !fenced' | tr '\n' ' ' | grep -o '`[^`]*`' |
    tr -d '`' | grep -E '^((wal|snap|bolt)ctl|peerbench|man|curl) |^member (--|gateway|grpc-proxy)' | grep -vE ' …| COMMAND ' | sort -u
}
# is_known WORDS...: a command that is only named is there, with these flags
is_known() {
  local word help names=()
  for word; do
    [[ $word != -* ]] || break # The words after the first flag are flags and their values.
    names+=("$word")
  done
  help=$(typed "${names[*]} --help-all" 2>&1) || return 1
  # The help for a subcommand's earlier name begins with its current name.
  [[ $help == *"${names[*]}"* || (${#names[@]} == 2 && $help =~ ^${names[0]}\ [a-z-]+:) ]] || return 1
  for word; do [[ $word != -* || $help == *"$word"* ]] || return 1; done
}
# as_typed COMMAND: with what must come before it, and with less patience
as_typed() {
  local command=${1//:PORT/:2379}
  command=${command//ENDPOINT/HOST:2379} command=${command/DIR…/DIR OTHER-DIR}
  command=${command/--target-version VERSION/--target-version 3.6}
  command=${command/--endpoints A --to B/P\/1 --endpoints 10.0.0.1:2379 --to HOST:2379}
  case $command in
    *'|'*) command="for by in $(tr '|' ' ' <<<"${command##* }"); do ${command% *} \$by; done" ;;
    'snapctl save'* | 'snapctl cut'* | *'--to FILE') echo "rm FILE" ;;
    *--max-age*) echo "timeout --preserve-status 3 snapctl archive --endpoints HOST:2379 --to ARCHIVE" ;;
    'snapctl base-backup'*)
      echo "snapctl archive --endpoints HOST:2379 --to ARCHIVE & trap 'kill \$!; wait' EXIT"
      command="$command --timeout 2m"
      ;;
    'walctl reset-members --undo'*) echo "walctl reset-members --initial-cluster s1=http://a:2380 --name s1 DIR" ;;
    'walctl survey'*) echo "rm -r DIR; cp -a /run/s1/s1.etcd DIR; cp -a /run/s2/s2.etcd OTHER-DIR" ;;
    'peerbench compare'*) echo "peerbench channels -o json | tee before.json >after.json" ;;
    # exit code 1 is an answer: they differ, or the machine is slow
    'snapctl diff'* | 'peerbench doctor'* | 'peerbench heartbeat'*) command="$command || [ \$? = 1 ]" ;;
    curl*) command="$command --fail" ;;
  esac
  echo "$command"
}
mapfile -t commands < <(in_sentences)
for command in "${commands[@]}"; do
  read -ra words <<<"$command"
  if [[ $command =~ ^(man|curl|peerbench\ channels)|[A-Z/.] ]]; then
    check "$command" anew "$(as_typed "$command")"
  else
    check "$command is there" is_known "${words[@]}"
  fi
done
finish
