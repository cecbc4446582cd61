# Build options, compiler flags and output folders of the whole house.
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

# What other projects may link (docs/libraries.md), and all that it needs. TrussPackages.cmake adds peer and replica.
set(TRUSS_CLIENT ON CACHE BOOL "Inside another project: libs/rpc/client too, with what it needs")
set(TRUSS_PROMISED_CLOSURE common raft wal bolt)
if(TRUSS_CLIENT)
  list(APPEND TRUSS_PROMISED_CLOSURE rpc/proto rpc/net rpc/client)
endif()

# Another project has its own folders, flags and kind of library.
if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  set(CMAKE_LINK_DEPENDS_NO_SHARED ON)  # a changed layer alone doesn't link all above it again
  set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
  set(CMAKE_LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib)
  set(CMAKE_ARCHIVE_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib)
  set(CMAKE_CXX_FLAGS_RELEASE "-O2")
  set(CMAKE_C_FLAGS_RELEASE "-O2")
  set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
  set(CMAKE_CXX_COMPILE_OPTIONS_PIE -fPIC)  # Programs and libraries then share one precompiled header.
  option(BUILD_SHARED_LIBS "One shared library a layer" ON)
endif()

option(TRUSS_BUILD_TESTS "Build the tests" ${PROJECT_IS_TOP_LEVEL})
option(TRUSS_WERROR "Warnings are errors" OFF)
option(TRUSS_LTO "Link-time optimisation (preset dist)" OFF)
set(TRUSS_STATIC "" CACHE STRING "Programs that need no library, for amd64 or arm64 (presets static-…)")
set(TRUSS_SANITIZE "" CACHE STRING "Sanitizers, as in -fsanitize= (address,undefined or thread)")
set(TRUSS_TEST_OBJECTS "" CACHE PATH "A finished build whose compiled unit tests are linked instead of compiled again (preset asan)")

# The processor, by the name that Go and Debian give it.
string(REPLACE x86_64 amd64 TRUSS_ARCH "${CMAKE_SYSTEM_PROCESSOR}")
string(REPLACE aarch64 arm64 TRUSS_ARCH "${TRUSS_ARCH}")

add_library(truss_flags INTERFACE)
target_compile_options(truss_flags INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wnon-virtual-dtor -Wold-style-cast -Wcast-qual
  -Woverloaded-virtual -Wextra-semi -Wimplicit-fallthrough -fno-semantic-interposition -pthread)
# Debian 12's Abseil includes <ciso646>, which consists of a #warning.
target_compile_options(truss_flags INTERFACE -Wno-cpp)
if(NOT PROJECT_IS_TOP_LEVEL OR TRUSS_LTO)
  # It also needs <cstdint> without including it, and these builds have no precompiled header that does.
  target_compile_options(truss_flags INTERFACE "SHELL:-include cstdint")
endif()
if(PROJECT_IS_TOP_LEVEL)
  # __FILE__ without the checkout's folder: ccache then knows what was compiled in another one.
  target_compile_options(truss_flags INTERFACE -fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=)
endif()
if(CMAKE_UNITY_BUILD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # several sources in one unit: their anonymous namespaces look like a header's
  target_compile_options(truss_flags INTERFACE -Wno-subobject-linkage)
elseif(CMAKE_UNITY_BUILD)
  # Clang would report a local name that equals a private name of another source in the unit.
  target_compile_options(truss_flags INTERFACE -Wno-shadow)
endif()
if(PROJECT_IS_TOP_LEVEL AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # GCC collects no garbage below this heap size, in KiB. Collections would take a tenth of the time.
  target_compile_options(truss_flags INTERFACE --param=ggc-min-heapsize=1200000)
elseif(PROJECT_IS_TOP_LEVEL)
  # ccache can reuse only a precompiled header that has no timestamps.
  target_compile_options(truss_flags INTERFACE "SHELL:-Xclang -fno-pch-timestamp")
endif()
# A libstdc++ that was built for an old C library, as conda-forge's is, converts each timeout of a condition variable to the
# wall clock. A step of that clock would then delay heartbeats. The function that avoids this exists since glibc 2.30.
include(CheckCXXSourceCompiles)
check_cxx_source_compiles([[
  #include <pthread.h>
  #include <version>
  #if !defined(__GLIBCXX__) || defined(_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT)
  #error The standard library needs no help.
  #endif
  int main() { return pthread_cond_clockwait(nullptr, nullptr, CLOCK_MONOTONIC, nullptr); }
  ]] TRUSS_ENABLES_MONOTONIC_WAITS)
if(TRUSS_ENABLES_MONOTONIC_WAITS)
  target_compile_definitions(truss_flags INTERFACE _GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1)
endif()
if(TRUSS_WERROR)
  target_compile_options(truss_flags INTERFACE -Werror)
endif()
if(TRUSS_SANITIZE)
  target_compile_options(truss_flags INTERFACE
    -fsanitize=${TRUSS_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  target_compile_definitions(truss_flags INTERFACE TRUSS_DEBUG_CHECKS)  # See truss/common/debug_check.h.
  if(TRUSS_SANITIZE MATCHES "undefined")
    # A null pointer that is used ends the program anyway; to look for it first is a fifth of the build. Tests
    # and generated code (TRUSS_SPARED) are looked at by ASan alone: that is half of their share.
    target_compile_options(truss_flags INTERFACE -fno-sanitize=null
      $<$<BOOL:$<TARGET_PROPERTY:TRUSS_SPARED>>:-fno-sanitize=undefined>)
  endif()
  if(TRUSS_SANITIZE MATCHES "address")
    target_compile_definitions(truss_flags INTERFACE TRUSS_ASAN)
  endif()
  target_link_options(truss_flags INTERFACE -fsanitize=${TRUSS_SANITIZE})
  if(TRUSS_TEST_OBJECTS)
    # The libraries must call their own instrumented inline functions, not the copies in the tests.
    target_link_options(truss_flags INTERFACE -Wl,-Bsymbolic-functions)
    # Headers that test this macro must keep the layout that the tests were compiled with. Abseil detects ASan anyway, so a test
    # that includes its B-tree must be SANITIZED (see truss_test).
    target_compile_options(truss_flags INTERFACE -U__SANITIZE_ADDRESS__)
  endif()
  if(TRUSS_SANITIZE MATCHES "thread" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    target_compile_options(truss_flags INTERFACE -Wno-tsan)
  endif()
elseif(CMAKE_BUILD_TYPE STREQUAL "Release")
  target_compile_options(truss_flags INTERFACE
    -fstack-protector-strong -fstack-clash-protection)
  target_compile_definitions(truss_flags INTERFACE _FORTIFY_SOURCE=2 _GLIBCXX_ASSERTIONS)
  target_link_options(truss_flags INTERFACE -Wl,-z,relro,-z,now)
  # A library calls its own functions and template instances directly, instead of through the PLT.
  target_link_options(truss_flags INTERFACE -Wl,-Bsymbolic-functions)
endif()
if(TRUSS_LTO)
  set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
endif()

if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()
find_program(TRUSS_CCACHE ccache)
if(TRUSS_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  # ccache needs these settings for precompiled headers. In depend mode, it does not run the preprocessor a second time.
  set(CMAKE_CXX_COMPILER_LAUNCHER env CCACHE_DEPEND=1 CCACHE_SLOPPINESS=pch_defines,time_macros ${TRUSS_CCACHE})
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # ccache does not recognize GCC under the name c++, and would then never reuse a precompiled header.
    list(INSERT CMAKE_CXX_COMPILER_LAUNCHER 1 CCACHE_COMPILERTYPE=gcc)
  endif()
endif()
find_program(TRUSS_MOLD mold)
if(TRUSS_MOLD AND NOT TRUSS_LTO AND NOT TRUSS_STATIC)
  # An old mold cannot read the linker scripts of a new compiler.
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=mold TRUSS_MOLD_WORKS)
  if(TRUSS_MOLD_WORKS)
    target_link_options(truss_flags INTERFACE -fuse-ld=mold)
  endif()
endif()

if(TRUSS_STATIC)
  include(TrussStatic)
endif()
