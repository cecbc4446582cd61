# Bash functions that provide compilers, libraries and test tools. common.sh sources this file.
# The system's packages come first. Where they are missing or too old, conda-forge environments below build/conda replace them:
# "build" has the compiler and the libraries, and "run", "test" and "python" have the programs that the scripts and the tests start.
# TRUSS_CONDA=1 selects conda-forge even if the system's packages would do.
# The compiler, CMake and Python are those in PATH, which may be newer than the distribution's. Python packages come from PyPI.
CONDA_ROOT=$TRUSS_ROOT/build/conda
VENV=$TRUSS_ROOT/build/python
CMAKE_MINIMUM=$(sed -n 's/^cmake_minimum_required(VERSION \([0-9.]*\).*/\1/p' "$TRUSS_ROOT/CMakeLists.txt")

say() { printf '%s\n' "truss: $*" >&2; }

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
# without apt, without root, or with libraries that are older than Debian 12's.
install_with_apt() {
  local missing offered
  have apt-get dpkg-query || return 1
  mapfile -t missing < <(missing_packages "$@")
  [ ${#missing[@]} -gt 0 ] || return 0
  can_be_root && as_root apt-get update -qq || return 1
  # The version of glibc shows the age of the distribution. Debian 12 has 2.36.
  offered=$(LC_ALL=C apt-cache policy libc6 | sed -n 's/^ *Candidate: //p')
  at_least "$offered" 2.36 || return 1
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
  [ ! -f "$VENV/truss-packages" ] || PATH=$VENV/bin:$PATH
}

# configured PRESET: succeeds if the preset was configured after the list of dependencies last changed.
configured() { [ "build/$1/build.ninja" -nt cmake/TrussPackages.cmake ]; }

gcc_minimum() { sed -n 's/.*truss_check_dependency(GCC \([0-9]*\) .*/\1/p' "$TRUSS_ROOT/cmake/TrussPackages.cmake"; }

# system_shortfall: prints in one line why the system cannot build Truss, or nothing if it can.
system_shortfall() {
  local program absent=() version minimum
  for program in "${CC:-cc}" "${CXX:-c++}" cmake ninja pkg-config; do have "${program%% *}" || absent+=("$program"); done
  # Configuring also checks the compiler, but an outdated CMake would hide that result.
  if version=$(${CXX:-c++} -dumpversion 2>/dev/null); then
    minimum=$(gcc_minimum)
    at_least "$version" "$minimum" || absent+=("GCC >= $minimum (${CXX:-c++} is version $version)")
  fi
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

# reset_stale_builds: makes CMake configure the build directories again that were moved or copied, or that an outdated CMake
# configured. They name the old checkout's files, or the old toolchain.
reset_stale_builds() {
  local cache version
  for cache in build/*/CMakeCache.txt; do
    [ -f "$cache" ] || continue
    version=$(sed -n 's/^CMAKE_CACHE_\(MAJOR\|MINOR\|PATCH\)_VERSION:INTERNAL=//p' "$cache")
    version=${version//$'\n'/.}
    if [ ! "$(sed -n 's/^CMAKE_CACHEFILE_DIR:INTERNAL=//p' "$cache")" -ef "${cache%/*}" ]; then
      say "${cache%/*} was configured in another location, so it will be built again"
    elif ! at_least "$version" "$CMAKE_MINIMUM"; then
      say "${cache%/*} was configured by CMake $version, so it will be built again"
    else
      continue
    fi
    rm -f "$cache" "${cache%/*}/build.ninja"
  done
}

# provide_build: provides the compiler and the libraries, or ends the script with instructions.
provide_build() {
  local shortfall="the build is set up to use conda-forge"
  [ "$(uname -s)" = Linux ] || { say "Truss builds and runs only on Linux; use a Linux container or virtual machine"; exit 2; }
  mkdir -p build 2>/dev/null && [ -w build ] ||
    { say "cannot write to $TRUSS_ROOT/build; change its owner, or clone Truss into a directory that you own"; exit 2; }
  reset_stale_builds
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

# new_python: prints a Python that is not older than .python-version.
new_python() {
  local minimum program
  minimum=$(<"$TRUSS_ROOT/.python-version")
  for program in python3 "python$minimum"; do
    at_least "$("$program" -V 2>/dev/null | sed 's/^Python //')" "$minimum" && command -v "$program" && return 0
  done
  return 1
}

# python_stamp: prints all that build/python depends on. It includes the path, because a virtual environment cannot be moved.
python_stamp() { echo "$VENV" && cat "$TRUSS_ROOT/.python-version" "$TRUSS_ROOT/tests/requirements.txt"; }

venv_is_current() { [ -x "$VENV/bin/python3" ] && [ "$(cat "$VENV/truss-packages" 2>/dev/null)" = "$(python_stamp)" ]; }

create_venv() {
  local python
  rm -rf "$VENV"
  hash -r
  python=$(new_python) || { create_environment python && python=$CONDA_ROOT/python/bin/python3; } ||
    { say "the tests need Python $(<"$TRUSS_ROOT/.python-version"); install it, or install micromamba to get it from conda-forge"; return 1; }
  say "installing tests/requirements.txt in build/python"
  { "$python" -m venv "$VENV" && "$VENV/bin/python3" -m pip install --only-binary grpcio -r "$TRUSS_ROOT/tests/requirements.txt"; } \
    >"$VENV.log" 2>&1 </dev/null ||
    { tail -n 20 "$VENV.log" >&2; say "could not create build/python; fix the error in build/python.log, and run this command again"; return 1; }
  python_stamp >"$VENV/truss-packages"
}

# provide_python: makes python3 the Python of build/python, which has the packages of tests/requirements.txt.
provide_python() {
  # ctest starts several end-to-end tests at once, so only the holder of the lock creates the environment.
  venv_is_current || (mkdir -p "${VENV%/*}" && exec 9>"$VENV.lock" && flock 9 && { venv_is_current || create_venv; }) || return 1
  use_environments
}

# provide_tests: provides what the build and the tests need. A test that still lacks something is skipped.
provide_tests() {
  provide_build test
  if in_use test || ! have curl flock jq openssl xz; then
    create_environment test && use_environments ||
      say "the tests that need curl, flock, jq, openssl or xz are skipped where these are missing; micromamba can provide them"
  fi
  provide_python || say "the end-to-end tests will be skipped"
}
