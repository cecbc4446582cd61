cmake_minimum_required(VERSION 3.25)
project(truss VERSION 0.2.0 LANGUAGES C CXX)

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

# One line a layer, in dependency order; a layer may only link what stands above it.
set(TRUSS_LIBS common tool proto raft cluster wal snap bolt schema auth mvcc net client peer server api ui
  proxy discovery waltool snaptool archive bolttool measure peertool)
set(TRUSS_COMMANDS member walctl snapctl boltctl peerbench)

foreach(lib IN LISTS TRUSS_LIBS)
  if(EXISTS ${PROJECT_SOURCE_DIR}/libs/${lib}/CMakeLists.txt)
    add_subdirectory(libs/${lib})
  endif()
endforeach()
foreach(command IN LISTS TRUSS_COMMANDS)
  if(EXISTS ${PROJECT_SOURCE_DIR}/cmd/${command}/CMakeLists.txt)
    add_subdirectory(cmd/${command})
  endif()
endforeach()
include(TrussInstall)
include(TrussPackaging)
if(TRUSS_BUILD_TESTS)
  add_subdirectory(tests)
endif()
