# Bash functions that provide compilers, libraries and test tools. common.sh sources this file.
# The system's packages come first. Where they are missing or too old, conda-forge environments below build/conda replace them:
# "build" has the compiler and the libraries, and "run" and "test" have the programs that the scripts and the tests start.
# TRUSS_CONDA=1 selects conda-forge even if the system's packages would do.
CONDA_ROOT=$TRUSS_ROOT/build/conda
CMAKE_MINIMUM=$(sed -n 's/^cmake_minimum_required(VERSION \([0-9.]*\).*/\1/p' "$TRUSS_ROOT/CMakeLists.txt")

# listed FILE KIND...: prints the package names of these kinds in FILE.
listed() {
  local kinds=" ${*:2} " name kind
  while read -r name kind; do
    case "$name" in '' | '#'*) continue ;; esac
    case "$kinds" in *" $kind "*) printf '%s\n' "$name" ;; esac
  done <"$TRUSS_ROOT/$1"
}

# packages KIND...: prints the names of the Debian packages of these kinds.
packages() { listed scripts/packages "$@"; }

# at_least VERSION MINIMUM: succeeds if VERSION is MINIMUM or later.
at_least() { printf '%s\n' "$2" "$1" | sort -C -V; }

have() {
  local program
  for program in "$@"; do command -v "$program" >/dev/null || return 1; done
}

as_root() {
  if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo "$@"; fi
}

can_be_root() { [ "$(id -u)" -eq 0 ] || { have sudo && sudo true; }; }

# missing_packages KIND...: prints the Debian packages of these kinds that are not installed.
missing_packages() {
  local wanted
  mapfile -t wanted < <(packages "$@")
  # dpkg-query fails when it does not know a name, but still prints the packages that it knows.
  { dpkg-query -W -f='${db:Status-Abbrev}${Package}\n' "${wanted[@]}" 2>/dev/null || true; } |
    sed -n 's/^ii *//p' | sort -u | comm -13 - <(printf '%s\n' "${wanted[@]}" | sort -u)
}

# install_with_apt KIND...: installs the missing Debian packages of these kinds. It fails, and installs nothing, on a system
# without apt, without root, or with packages that are too old.
install_with_apt() {
  local missing offered
  have apt-get dpkg-query || return 1
  mapfile -t missing < <(missing_packages "$@")
  [ ${#missing[@]} -gt 0 ] || return 0
  can_be_root && as_root apt-get update -qq || return 1
  # The version of CMake shows the age of the distribution.
  offered=$(LC_ALL=C apt-cache policy cmake | sed -n 's/^ *Candidate: //p')
  at_least "$offered" "$CMAKE_MINIMUM" || return 1
  say "installing: ${missing[*]}"
  as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
}

# install_missing KIND...: installs the Debian packages that the maintainers' scripts need, for which conda-forge is no substitute.
install_missing() {
  install_with_apt "$@" && return 0
  say "this script needs Debian 12 or later, and root or sudo to install: $(missing_packages "$@" | tr '\n' ' ')"
  return 2
}

# conda_program: prints the user's micromamba, mamba or conda. Their shell setup often leaves them out of PATH, but names them in a variable.
conda_program() {
  local program
  for program in micromamba "${MAMBA_EXE:-}" mamba conda "${CONDA_EXE:-}"; do
    command -v "$program" && return 0
  done
  return 1
}

# create_environment KIND: creates build/conda/KIND from scripts/conda-packages, unless it already has the listed packages.
create_environment() {
  local prefix=$CONDA_ROOT/$1 log=$CONDA_ROOT/$1.log program wanted
  mapfile -t wanted < <(listed scripts/conda-packages "$1")
  # The stamp is written last, so an interrupted run starts again. It includes the path, because an environment cannot be moved.
  [ "$(cat "$prefix/truss-packages" 2>/dev/null)" != "$prefix ${wanted[*]}" ] || return 0
  program=$(conda_program) || return 1
  say "creating a conda-forge environment in build/conda/$1 with ${program##*/}"
  # A build directory remembers the compiler and the libraries that it was configured with.
  [ "$1" != build ] || rm -f "$TRUSS_ROOT"/build/*/{CMakeCache.txt,build.ninja}
  rm -rf "$prefix"
  mkdir -p "$CONDA_ROOT"
  "$program" create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "${wanted[@]}" >"$log" 2>&1 </dev/null ||
    { tail -n 20 "$log" >&2; say "${program##*/} could not create the environment; fix the error in build/conda/$1.log, and run this command again"; return 1; }
  echo "$prefix ${wanted[*]}" >"$prefix/truss-packages"
}

in_use() { [ -f "$CONDA_ROOT/$1/truss-packages" ]; }

# use_environments: makes the environments that exist available to this shell.
use_environments() {
  if in_use build; then
    export PATH=$CONDA_ROOT/build/bin:$PATH CMAKE_PREFIX_PATH=$CONDA_ROOT/build
    export CC=$CONDA_ROOT/build/bin/cc CXX=$CONDA_ROOT/build/bin/c++
  fi
  ! in_use test || PATH=$CONDA_ROOT/test/bin:$PATH:$CONDA_ROOT/test/sbin
  ! in_use run || PATH=$PATH:$CONDA_ROOT/run/bin
}

# configured PRESET: succeeds if the preset was configured after the list of dependencies last changed.
configured() { [ "build/$1/build.ninja" -nt cmake/TrussPackages.cmake ]; }

# system_shortfall: prints in one line why the system cannot build Truss, or nothing if it can.
system_shortfall() {
  local program absent=() version
  for program in "${CC:-cc}" "${CXX:-c++}" cmake ninja pkg-config; do have "${program%% *}" || absent+=("$program"); done
  if have cmake; then
    version=$(cmake --version | sed -n '1s/.* version //p')
    at_least "$version" "$CMAKE_MINIMUM" || absent+=("cmake >= $CMAKE_MINIMUM (found $version)")
  fi
  if [ ${#absent[@]} -gt 0 ]; then
    echo "missing or outdated dependencies: ${absent[*]}"
  elif ! configured release && ! configure release 2>/dev/null; then
    # Any other error is not the system's, and the build reports it.
    grep -o -e 'missing or outdated dependencies.*' -e 'is not able to compile a simple test program' build/release/build.log |
      sed 's/^is not/the compiler &/' || true
  fi
}

# reset_moved_builds: makes CMake configure the build directories again that were moved or copied. They name the old checkout's files.
reset_moved_builds() {
  local cache
  for cache in build/*/CMakeCache.txt; do
    [ -f "$cache" ] && [ ! "$(sed -n 's/^CMAKE_CACHEFILE_DIR:INTERNAL=//p' "$cache")" -ef "${cache%/*}" ] || continue
    say "${cache%/*} was configured in another location, so it will be built again"
    rm -f "$cache" "${cache%/*}/build.ninja"
  done
}

# provide_build: provides the compiler and the libraries, or ends the script with instructions.
provide_build() {
  local shortfall="the build is set up to use conda-forge"
  [ "$(uname -s)" = Linux ] || { say "Truss builds and runs only on Linux; use a Linux container or virtual machine"; exit 2; }
  mkdir -p build 2>/dev/null && [ -w build ] ||
    { say "cannot write to $TRUSS_ROOT/build; change its owner, or clone Truss into a directory that you own"; exit 2; }
  reset_moved_builds
  if [ "${TRUSS_CONDA:-0}" = 0 ] && ! in_use build; then
    install_with_apt build run "$@" || true
    shortfall=$(system_shortfall)
    [ -n "$shortfall" ] || return 0
    if ! conda_program >/dev/null; then
      say "$shortfall"
      say "install these, or install micromamba (https://mamba.readthedocs.io; it needs no root) to get them from conda-forge, and run this command again"
      exit 2
    fi
    say "$shortfall"
  fi
  if ! create_environment build; then
    conda_program >/dev/null || say "$shortfall, but micromamba, mamba and conda are all missing; install one of them"
    exit 2
  fi
  use_environments
}

# provide_client: provides etcdctl, if possible. The member runs without it.
provide_client() {
  have etcdctl openssl || { create_environment run && use_environments; } || true
}

# system_runs_tests: succeeds if the system has the programs and Python modules that the tests use.
system_runs_tests() {
  have curl jq openssl xz && "$(test_python)" -c 'import sys, grpc, pytest; sys.exit(sys.version_info < (3, 10))' 2>/dev/null
}

# test_python: prints the Python that runs the end-to-end tests. Debian's pytest belongs to the system's Python, which may not be the
# first one in PATH.
test_python() {
  if ! in_use test && [ -x /usr/bin/pytest-3 ]; then echo /usr/bin/python3; else echo python3; fi
}

# provide_tests: provides what the build and the tests need. A test that still lacks something is skipped.
provide_tests() {
  provide_build test
  if in_use test || ! system_runs_tests; then
    create_environment test && use_environments ||
      say "the tests that need Python, pytest, grpcio, curl, jq or openssl are skipped where these are missing; micromamba can provide them"
  fi
}
