cmake_minimum_required(VERSION 4.4)
project(truss VERSION 0.10.0 LANGUAGES C CXX)

list(APPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/cmake)
include(TrussOptions)
include(TrussPackages)
include(TrussTargets)

# Inside another project (FetchContent): the libraries that are promised, built as far as they are linked.
if(NOT PROJECT_IS_TOP_LEVEL)
  foreach(lib IN LISTS TRUSS_PROMISED_CLOSURE)
    add_subdirectory(libs/${lib} EXCLUDE_FROM_ALL)
  endforeach()
  return()
endif()

enable_testing()
include(TrussEditLoop)

# The directories below libs/, in dependency order. A library may link only the libraries listed before it.
set(TRUSS_LIBS
  common json store/datadir cli raft cluster wal bolt
  rpc/proto rpc/net rpc/client
  store/snap store/schema store/auth store/mvcc store/apply
  peer replica
  node/extensions node/recovery node/server node/api node/status/top node/status/ui node/proxy node/discovery node/disk node/rejoin
  tools/display tools/waltool tools/snaptool tools/archive tools/measure tools/bolttool tools/peertool)
set(TRUSS_COMMANDS member walctl snapctl boltctl peerbench)

foreach(lib IN LISTS TRUSS_LIBS)
  add_subdirectory(libs/${lib})
endforeach()
foreach(command IN LISTS TRUSS_COMMANDS)
  if(EXISTS ${PROJECT_SOURCE_DIR}/cmd/${command}/CMakeLists.txt)
    add_subdirectory(cmd/${command})
  endif()
endforeach()
include(TrussStartTime)
include(TrussInstall)
include(TrussPackaging)
if(TRUSS_BUILD_TESTS)
  add_subdirectory(tests)
endif()
include(TrussBuildTime)
