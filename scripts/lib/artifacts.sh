# Sourced after common.sh: the arguments of scripts/archive and scripts/image, and the names of the artifacts in etcd's shape. Bash.

# The Debian release that provides the libraries and CA certificates in the artifacts. packaging/bill-of-materials names its number.
# shellcheck disable=SC2034
ARTIFACT_SUITE=trixie

# etcd_version LEVEL: the etcd release that the artifacts of a compatibility level stand in for, such as 3.6.14
etcd_version() { sed -n 's|^\s*go.etcd.io/etcd/etcdctl/v3 v\([0-9.]*\).*|\1|p' "packaging/etcd-tools/$1/go.mod"; }
# etcd_artifact LEVEL SUFFIX: each release has a directory of its own, as on etcd's download site
etcd_artifact() { echo "$TRUSS_ROOT/build/archives/v$(etcd_version "$1")/truss-$(truss_version)-etcd-v$(etcd_version "$1")-$2"; }
# etcd_archive_of LEVEL ARCH
etcd_archive_of() { etcd_artifact "$1" "linux-$2.tar.gz"; }

# read_targets ARGUMENTS...: fills the arrays `levels` and `archs`, and ends the script if an argument is wrong
read_targets() {
  levels=() archs=()
  while [ $# -gt 0 ]; do
    case $1 in
      --as-etcd=*) levels+=("${1#*=}") ;;
      --as-etcd) levels+=("${2:-}") && [ $# -gt 1 ] && shift ;;
      *) archs+=("$1") ;;
    esac
    shift
  done
  check_archs "${archs[@]}"
  local level
  for level in "${levels[@]}"; do
    case $level in 3.5 | 3.6 | 3.7) ;; *) say "unknown etcd release \"$level\" after --as-etcd; use 3.5, 3.6 or 3.7"; exit 2 ;; esac
  done
}

# need_go: ends the script unless `go` accepts the Go version of etcd's tools, or can download that toolchain
need_go() {
  local module=packaging/etcd-tools/3.7 output
  output=$(cd "$module" && go list -m 2>&1) && return 0
  say "etcd's tools require Go $(sed -n 's/^go //p' "$module/go.mod") or later (${output##*$'\n'}): install it from https://go.dev/dl"
  exit 2
}

# pack_tar ARGUMENTS...: runs tar so that the same files always give the same bytes
pack_tar() { tar --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$(source_date)" "$@"; }

# write_sums DIR: lists the checksums of the artifacts in the directory of one release
write_sums() (
  cd "$1" || exit
  shopt -s nullglob
  sha256sum truss-*.tar.gz truss-*.tar >SHA256SUMS
)

# link_long_names DIR: stores each program that has two names only once. Unlike a symbolic link, a hard link can be copied alone.
link_long_names() {
  local name
  for name in snapctl boltctl; do ln -f "$1/$name" "$1/truss-$name"; done
}
