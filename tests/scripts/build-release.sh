#!/bin/bash
# Builds the five programs of a recorded release from this repository's history, and prints their directory.
#   tests/scripts/build-release.sh VERSION
source "$(dirname "$0")/../../scripts/lib/common.sh"
version=${1:-}
[ -f "tests/data/releases/$version/commit" ] || { say "give a version that has the file tests/data/releases/VERSION/commit"; exit 2; }
commit=$(<"tests/data/releases/$version/commit")
git cat-file -e "$commit" 2>/dev/null || { say "this checkout lacks commit $commit of release $version; run git fetch --unshallow"; exit 1; }

# Release 0.9.0 was written for Debian's own compiler and CMake, and needs libraries that Truss no longer uses.
install_missing build baseline
unset CC CXX CMAKE_PREFIX_PATH
PATH=/usr/bin:$PATH

tree=$TRUSS_ROOT/build/releases/$version
mkdir -p "$tree"
git archive "$commit" | tar -x -C "$tree" # The files get the commit's time, so a second run compiles nothing.
cd "$tree" || exit
CCACHE_BASEDIR=$tree build release member walctl snapctl boltctl peerbench
echo "$tree/build/release/bin"
