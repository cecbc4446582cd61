# Test programs are edited more often than libraries, so their units are smaller.
set(CMAKE_UNITY_BUILD_BATCH_SIZE 24)

# An assertion is one function call, without a try block of its own. An exception still fails the test case.
add_library(truss_doctest INTERFACE)
target_link_libraries(truss_doctest INTERFACE doctest::doctest)
target_compile_definitions(truss_doctest INTERFACE DOCTEST_CONFIG_SUPER_FAST_ASSERTS)
# With these compilers, doctest names its test cases by their line numbers, which collide in a unity build.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 22)
  target_compile_definitions(truss_doctest INTERFACE DOCTEST_COUNTER=__COUNTER__)
  target_compile_options(truss_flags INTERFACE -Wno-c2y-extensions)  # It must follow -Wpedantic.
endif()

# One doctest main object for every test program: its header is compiled once.
add_library(truss_doctest_main OBJECT doctest_main.cc)
target_link_libraries(truss_doctest_main PUBLIC truss_doctest PRIVATE truss_flags)

add_subdirectory(support)
include(libs/node/server/fixtures.cmake)

# The labels of tests of real processes. Sanitizers stretch their time, so there `scripts/soak sanitized` runs
# them, and scripts/check only those that send bad input.
set(TRUSS_PROCESS_LABELS interop)
if(TRUSS_SANITIZE)
  list(APPEND TRUSS_PROCESS_LABELS long)
endif()

# The programs that the end-to-end tests run. The tests that are marked tsan run only some of them.
add_custom_target(e2e-programs)
if(TRUSS_SANITIZE MATCHES "thread")
  add_dependencies(e2e-programs member peerbench)
else()
  add_dependencies(e2e-programs ${TRUSS_COMMANDS})
endif()

# Programs that only tests of real processes run.
function(truss_for_processes)
  if(TRUSS_SANITIZE)
    set_target_properties(${ARGN} PROPERTIES EXCLUDE_FROM_ALL ON)
    set_property(GLOBAL APPEND PROPERTY TRUSS_LONG_TESTS ${ARGN})
  else()
    add_dependencies(e2e-programs ${ARGN})
  endif()
endfunction()

# The unit tests mirror the source tree.
file(GLOB_RECURSE unit_tests CONFIGURE_DEPENDS libs/CMakeLists.txt cmd/CMakeLists.txt)
list(TRANSFORM unit_tests REPLACE "/CMakeLists.txt$" "")
foreach(directory IN LISTS unit_tests ITEMS sim fuzz linearizability e2e scripts packaging)
  add_subdirectory(${directory})
endforeach()
add_subdirectory(bench EXCLUDE_FROM_ALL)  # The benchmark scripts build what they run.

# The test programs labelled threads, which scripts/check builds under TSan.
get_property(threaded GLOBAL PROPERTY TRUSS_THREADED_TESTS)
add_custom_target(tests-threads)
add_dependencies(tests-threads e2e-programs)
if(threaded)
  add_dependencies(tests-threads ${threaded})
endif()

# What only tests labelled long run, which scripts/soak builds.
get_property(long GLOBAL PROPERTY TRUSS_LONG_TESTS)
add_custom_target(tests-long)
if(long)
  add_dependencies(tests-long ${long})
endif()

# No test runs these programs, so only `scripts/soak builds` compiles them.
foreach(program IN ITEMS codec_bench raft_bench raft_elections net-http-speed net-echo-server)
  if(TARGET ${program})
    set_target_properties(${program} PROPERTIES EXCLUDE_FROM_ALL ON)
    add_dependencies(benches ${program})
  endif()
endforeach()
