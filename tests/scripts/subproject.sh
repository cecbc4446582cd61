#!/bin/bash
# Usage: subproject.sh CMAKE COMPILER
# A project that includes Truss needs only the dependencies of the libraries that it can link.
source "$(dirname "$0")/lib.sh"
source "$(dirname "$0")/checks.sh"

cat >"$WORK/CMakeLists.txt" <<END
cmake_minimum_required(VERSION 4.4)
project(parent LANGUAGES CXX)
add_subdirectory("$TRUSS_SOURCE" truss)
foreach(name wal client peer replica)
  if(TARGET truss::\${name})
    string(APPEND found " \${name}")
  endif()
endforeach()
file(WRITE "$WORK/targets" "\${found}")
END
configure=("$1" -S "$WORK" -B "$WORK/build" -G Ninja -DCMAKE_CXX_COMPILER="$2")
defines() { "${configure[@]}" "${@:2}" && [ "$(cat "$WORK/targets")" = " $1" ]; }

check "with all dependencies" defines "wal client peer replica"
check "without RapidJSON" defines "wal client" -DTRUSS_RAPIDJSON_INCLUDE=OFF
check "without the client" defines wal -DTRUSS_CLIENT=OFF -DTRUSS_RAPIDJSON_INCLUDE=OFF -DCMAKE_DISABLE_FIND_PACKAGE_OpenSSL=ON
finish
