# Build options, compiler flags and output folders of the whole house.
set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

# What other projects may link (docs/libraries.md), and all that it needs.
set(TRUSS_CLIENT ON CACHE BOOL "Inside another project: libs/rpc/client too, with what it needs")
set(TRUSS_PROMISED raft wal bolt)
set(TRUSS_PROMISED_CLOSURE common raft wal bolt)
if(TRUSS_CLIENT)
  list(APPEND TRUSS_PROMISED client)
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
  option(BUILD_SHARED_LIBS "One shared library a layer" ON)
endif()

option(TRUSS_BUILD_TESTS "Build the tests" ${PROJECT_IS_TOP_LEVEL})
option(TRUSS_WERROR "Warnings are errors" OFF)
option(TRUSS_LTO "Link-time optimisation (preset dist)" OFF)
set(TRUSS_STATIC "" CACHE STRING "Programs that need no library, for amd64 or arm64 (presets static-…)")
set(TRUSS_SANITIZE "" CACHE STRING "Sanitizers, as in -fsanitize= (address,undefined or thread)")

# The processor, by the name that Go and Debian give it.
string(REPLACE x86_64 amd64 TRUSS_ARCH "${CMAKE_SYSTEM_PROCESSOR}")
string(REPLACE aarch64 arm64 TRUSS_ARCH "${TRUSS_ARCH}")

add_library(truss_flags INTERFACE)
target_compile_options(truss_flags INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wnon-virtual-dtor -Wold-style-cast -Wcast-qual
  -Woverloaded-virtual -Wextra-semi -Wimplicit-fallthrough -fno-semantic-interposition)
if(PROJECT_IS_TOP_LEVEL)
  # __FILE__ without the checkout's folder: ccache then knows what was compiled in another one.
  target_compile_options(truss_flags INTERFACE -fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=)
endif()
if(CMAKE_UNITY_BUILD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # several sources in one unit: their anonymous namespaces look like a header's
  target_compile_options(truss_flags INTERFACE -Wno-subobject-linkage)
endif()
if(TRUSS_WERROR)
  target_compile_options(truss_flags INTERFACE -Werror)
endif()
if(TRUSS_SANITIZE)
  target_compile_options(truss_flags INTERFACE
    -fsanitize=${TRUSS_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  if(TRUSS_SANITIZE MATCHES "undefined")
    # A null pointer that is used ends the program anyway; to look for it first is a fifth of the build. Tests
    # and generated code (TRUSS_SPARED) are looked at by ASan alone: that is half of their share.
    target_compile_options(truss_flags INTERFACE -fno-sanitize=null
      "$<$<BOOL:$<TARGET_PROPERTY:TRUSS_SPARED>>:-O0;-fno-sanitize=undefined>"
      "$<$<BOOL:$<TARGET_PROPERTY:TRUSS_UNOPTIMISED>>:-O0>")
  endif()
  target_link_options(truss_flags INTERFACE -fsanitize=${TRUSS_SANITIZE})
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
  set(CMAKE_CXX_COMPILER_LAUNCHER ${TRUSS_CCACHE})
endif()
find_program(TRUSS_MOLD mold)
if(TRUSS_MOLD AND NOT TRUSS_LTO AND NOT TRUSS_STATIC)
  target_link_options(truss_flags INTERFACE -fuse-ld=mold)
endif()

if(TRUSS_STATIC)
  include(TrussStatic)
elseif(NOT CMAKE_PREFIX_PATH AND NOT CMAKE_CROSSCOMPILING)
  # All that is missing at once; find_package stops at the first, and knows no package's name.
  execute_process(COMMAND ${PROJECT_SOURCE_DIR}/scripts/lib/name-missing)
endif()
