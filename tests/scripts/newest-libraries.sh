#!/bin/bash
# Builds a fresh clone with conda-forge's newest compilers and libraries, and runs its tests. A warning is a failure.
source "$(dirname "$0")/../../scripts/lib/common.sh"
conda_program >/dev/null || { echo "SKIPPED: no micromamba, mamba or conda"; exit 0; }
clone=$TRUSS_ROOT/build/newest
rm -rf "$clone"
git clone -q . "$clone"
TRUSS_CONDA=1 "$clone/scripts/test" --all
if grep -A 5 ': warning: ' "$clone/build/release/build.log"; then exit 1; fi

"$(conda_program)" install --yes --quiet --prefix "$clone/build/conda/build" --override-channels --channel conda-forge clangxx >/dev/null
# shellcheck source=/dev/null
source "$clone/scripts/lib/common.sh"
CC=clang CXX=clang++ cmake --preset release -B build/clang -DTRUSS_WERROR=ON
cmake --build build/clang
ctest --test-dir build/clang -LE 'long|interop' --output-on-failure -j "$(nproc)"
