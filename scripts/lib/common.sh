# Sourced by the scripts of this folder: packages, builds, messages. Bash.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
TRUSS_ROOT=$PWD
export DEBIAN_FRONTEND=noninteractive
# build_jobs: prints one job for each core, but at most one for each 2 GB of memory, which a unity unit can need
build_jobs() {
  local jobs=1 name kilobytes
  read -r name kilobytes _ </proc/meminfo && jobs=$((kilobytes / 1900000)) || true
  echo $((jobs < 1 ? 1 : jobs < $(nproc) ? jobs : $(nproc)))
}
export CMAKE_BUILD_PARALLEL_LEVEL=${CMAKE_BUILD_PARALLEL_LEVEL:-$(build_jobs 2>/dev/null)}
# checkouts in different folders share what was compiled
export CCACHE_BASEDIR=$TRUSS_ROOT CCACHE_NOHASHDIR=1

# help_if_asked ARGUMENTS...: for -h and --help, prints the comment at the head of the script and ends it
help_if_asked() {
  case ${1:-} in -h | --help) sed -n '1d; /^#/!q; s/^# \?//p' "scripts/${0##*/}"; exit 0 ;; esac
}

truss_version() { sed -n 's/^project(truss VERSION \([0-9.]*\).*/\1/p' CMakeLists.txt; }
# source_date: the time that packed files carry, so that packing again gives the same bytes
source_date() { echo "${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || stat -c %Y CMakeLists.txt)}"; }
own_arch() { uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/'; }
archive_of() { echo "$TRUSS_ROOT/build/archives/truss-$(truss_version)-linux-$1.tar.gz"; }

check_archs() {
  local arch
  for arch in "$@"; do
    case $arch in amd64 | arm64) ;; *) say "unknown architecture \"$arch\"; use amd64, arm64 or both"; exit 2 ;; esac
  done
}

source scripts/lib/dependencies.sh
use_environments

# configure PRESET [CMAKE ARGUMENTS...]: runs CMake, and shows its output only if it fails
configure() {
  mkdir -p "build/$1"
  cmake --preset "$@" >"build/$1/build.log" 2>&1 || { cat "build/$1/build.log" >&2; return 1; }
}

# build PRESET [TARGET...]: configures once, then builds what changed, and says how far it is; all that the
# compiler says goes to build/PRESET/build.log
build() {
  local preset=$1 log=build/$1/build.log
  shift
  [ -f "build/$preset/build.ninja" ] || configure "$preset" || return 1
  NINJA_STATUS='[%f/%t] ' cmake --build --preset "$preset" ${1:+--target "$@"} 2>&1 | tee "$log" | build_progress ||
    { grep -m 1 -A 40 '^FAILED' "$log" >&2 || tail -40 "$log" >&2; return 1; }
}

# build_progress: ninja's lines to one that changes, or, where nobody watches, one every 20 seconds
build_progress() {
  local line said=$((SECONDS - 20)) now
  while IFS= read -r line; do
    [[ $line =~ ^\[([0-9]+)/([0-9]+)\]\ .*(libs|cmd|tests)/([a-z_]+)/ ]] || continue
    now="build step ${BASH_REMATCH[1]} of ${BASH_REMATCH[2]}: ${BASH_REMATCH[3]}/${BASH_REMATCH[4]}"
    if [ -t 2 ]; then
      printf '\r\033[Ktruss: %s' "$now" >&2
    elif [ $((SECONDS - said)) -ge 20 ]; then
      say "$now"
      said=$SECONDS
    fi
  done
  [ ! -t 2 ] || printf '\r\033[K' >&2
}

# oracle: etcd and etcdctl 3.4.23, which the tests' expectations are of: Debian 12's on every system. Unpacked, never
# installed: the package starts a service.
oracle() {
  local dir=$TRUSS_ROOT/build/oracle
  [ -x "$dir/root/usr/bin/etcdctl" ] && [[ $("$dir/root/usr/bin/etcd" --version 2>&1) == *" 3.4.23"* ]] && return 0
  source scripts/lib/debian.sh
  rm -rf "$dir/root"
  { have apt-get && use_debian "$dir/apt" "$(own_arch)" && unpack_debian "$dir/deb" "$dir/root" etcd-server etcd-client; } ||
    python3 scripts/lib/download-etcd "$(own_arch)" "$dir/root" || return 1
  "$dir/root/usr/bin/etcd" --version >/dev/null || { rm -rf "$dir/root"; return 1; }
}

# unpack_prometheus: provides Debian 12's Prometheus and promtool for the tests of the alert rules. The package is not
# installed, because it would start a service.
unpack_prometheus() {
  local dir=$TRUSS_ROOT/build/oracle
  "$dir/prometheus/root/usr/bin/promtool" --version >/dev/null 2>&1 && return 0
  command -v apt-get >/dev/null || { say "Prometheus is fetched by apt, which this system lacks"; return 1; }
  source scripts/lib/debian.sh
  use_debian "$dir/apt" "$(own_arch)" && unpack_debian "$dir/prometheus/deb" "$dir/prometheus/root" prometheus
}

# unpack_load_balancers: provides Debian 12's HAProxy and nginx, with the libraries that a base system lacks. The
# packages are not installed, because they would start services.
unpack_load_balancers() {
  local dir=$TRUSS_ROOT/build/oracle
  [ -x "$dir/balancers/root/usr/sbin/nginx" ] && return 0 # nginx is unpacked last.
  command -v apt-get >/dev/null || { say "HAProxy and nginx are fetched by apt, which this system lacks"; return 1; }
  source scripts/lib/debian.sh
  use_debian "$dir/apt" "$(own_arch)" && unpack_debian "$dir/balancers/deb" "$dir/balancers/root" \
    haproxy liblua5.3-0 libopentracing-c-wrapper0 libopentracing1 nginx
}

# unpack_iperf3: provides Debian 12's iperf3. The package is not installed, because it contains a service.
unpack_iperf3() {
  local dir=$TRUSS_ROOT/build/iperf3
  [ -x "$dir/root/usr/bin/iperf3" ] && return 0
  command -v apt-get >/dev/null || { say "iperf3 is fetched by apt, which this system lacks"; return 1; }
  source scripts/lib/debian.sh
  use_debian "$TRUSS_ROOT/build/oracle/apt" "$(own_arch)" && unpack_debian "$dir/deb" "$dir/root" libsctp1 libiperf0 iperf3
}

# port_free PORT: nobody listens on 127.0.0.1:PORT
port_free() { ! (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# free_port FROM: the first free port at or above FROM
free_port() {
  local port=$1
  until port_free "$port"; do port=$((port + 1)); done
  printf '%s\n' "$port"
}
