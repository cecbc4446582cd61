# Shortens builds: it chooses each target's optimization level and gives the target a precompiled header (docs/decisions/0003).
# The top-level CMakeLists.txt includes this file after it has defined all targets.

# These libraries parse flags, print reports or run once. No request of a client or a peer passes through them.
set(TRUSS_COLD_TARGETS truss_member_options truss_member_proxy_options truss_discovery truss_rejoin truss_ui truss_top
  truss_peerbench_commands)
# The loops of these libraries mostly call optimized ones.
set(TRUSS_WARM_TARGETS truss_tool truss_walctl_commands truss_snapctl_commands truss_boltctl_commands truss_simulator)

set(TRUSS_COMMON_HEADERS <algorithm> <array> <atomic> <charconv> <chrono> <condition_variable> <cstdint> <cstring> <deque>
  <functional> <future> <map> <memory> <mutex> <optional> <set> <span> <sstream> <string> <string_view> <thread> <utility> <variant>
  <vector> <absl/functional/any_invocable.h> <absl/container/flat_hash_map.h> <absl/container/inlined_vector.h>)

# Lists the targets below `directory` that compile Truss's sources.
function(truss_compiled_targets out directory)
  set(found)
  get_property(targets DIRECTORY ${directory} PROPERTY BUILDSYSTEM_TARGETS)
  foreach(target IN LISTS targets)
    get_target_property(type ${target} TYPE)
    if(type MATCHES "^(EXECUTABLE|(STATIC|SHARED|OBJECT)_LIBRARY)$" AND NOT target MATCHES "^headers_")
      list(APPEND found ${target})
    endif()
  endforeach()
  get_property(children DIRECTORY ${directory} PROPERTY SUBDIRECTORIES)
  foreach(child IN LISTS children)
    truss_compiled_targets(below ${child})
    list(APPEND found ${below})
  endforeach()
  set(${out} ${found} PARENT_SCOPE)
endfunction()

# Returns the optimization flag that overrides the build type's, or nothing. GCC compiles faster with -Og than with -O0, which emits
# every inline function.
function(truss_optimization out target)
  get_target_property(directory ${target} SOURCE_DIR)
  file(RELATIVE_PATH directory ${PROJECT_SOURCE_DIR} ${directory})
  set(flag "")
  if(TRUSS_SANITIZE OR NOT CMAKE_BUILD_TYPE STREQUAL "Release" OR directory MATCHES "^tests/bench")
    set(flag "")
  elseif(target IN_LIST TRUSS_WARM_TARGETS OR target STREQUAL "truss_raft_test_support")
    set(flag -O1)
  elseif(target IN_LIST TRUSS_COLD_TARGETS OR (directory MATCHES "^tests" AND NOT target MATCHES "bench$|speed$"))
    set(flag -Og)
  endif()
  set(${out} "${flag}" PARENT_SCOPE)
endfunction()

# Returns the target of a precompiled header, and creates it on first use. `kind` is product or test.
# GCC accepts only a header that was compiled at the same optimization level.
function(truss_precompiled_header out kind flag)
  set(target truss_pch_${kind}${flag})
  if(NOT TARGET ${target})
    file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/empty.cc CONTENT "")
    add_library(${target} OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/empty.cc)
    set_target_properties(${target} PROPERTIES UNITY_BUILD OFF)
    target_compile_options(${target} PRIVATE ${flag})
    target_link_libraries(${target} PRIVATE truss_flags)
    target_include_directories(${target} SYSTEM PRIVATE $<TARGET_PROPERTY:truss_common,INTERFACE_INCLUDE_DIRECTORIES>)
    target_precompile_headers(${target} PRIVATE ${TRUSS_COMMON_HEADERS})
    if(kind STREQUAL "test")
      target_link_libraries(${target} PRIVATE truss_doctest)
      target_precompile_headers(${target} PRIVATE <doctest/doctest.h> <filesystem> <fstream>)
    endif()
  endif()
  set(${out} ${target} PARENT_SCOPE)
endfunction()

# The programs of a release are fully optimized, and their flags vary with the stage of the profile.
if(TRUSS_STATIC OR TRUSS_LTO)
  return()
endif()

truss_compiled_targets(targets ${PROJECT_SOURCE_DIR})
truss_compile_alone(${targets})
foreach(target IN LISTS targets)
  truss_optimization(flag ${target})
  target_compile_options(${target} PRIVATE ${flag})
  get_target_property(links ${target} LINK_LIBRARIES)
  get_target_property(own_header ${target} PRECOMPILE_HEADERS)
  get_target_property(prebuilt ${target} TRUSS_PREBUILT)
  if(own_header OR prebuilt OR NOT "truss_flags" IN_LIST links OR target MATCHES "^truss_(doctest_main|fuzz_replay|conformance)$")
    continue()
  elseif(links MATCHES "truss_doctest")
    truss_precompiled_header(header test "${flag}")
  else()
    truss_precompiled_header(header product "${flag}")
  endif()
  target_precompile_headers(${target} REUSE_FROM ${header})
endforeach()
