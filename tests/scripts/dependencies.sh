#!/bin/bash
# Usage: dependencies.sh CMAKE COMPILER
# Configuring names all missing and outdated dependencies in one line.
source "$(dirname "$0")/lib.sh"

mkdir -p "$WORK/old/boost"
echo '#define BOOST_VERSION 106501' >"$WORK/old/boost/version.hpp"
cat >"$WORK/CMakeLists.txt" <<END
cmake_minimum_required(VERSION 4.4)
project(parent LANGUAGES CXX)
set(TRUSS_CLIENT ON)
list(APPEND CMAKE_MODULE_PATH "$TRUSS_SOURCE/cmake")
include(TrussPackages)
END
output=$("$1" -S "$WORK" -B "$WORK/build" -G Ninja -DCMAKE_CXX_COMPILER="$2" -DTRUSS_BOOST_INCLUDE="$WORK/old" \
  -DCMAKE_DISABLE_FIND_PACKAGE_spdlog=ON 2>&1)
status=$?

expected='truss: missing or outdated dependencies: .*spdlog 1.10 (not found), .*Boost 1.74 (found 1.65.1)'
if [ "$status" = 0 ] || ! grep -q "$expected" <<<"$output"; then
  printf '%s\n' "$output" "FAILED: no line matches $expected" "0 passed, 1 failed, 0 skipped"
  exit 1
fi
echo "1 passed, 0 failed, 0 skipped"
