# All dependencies and their minimum versions, which are those of Debian 12. docs/decisions/0002-dependencies.md gives the reasons.
include(TrussFind)

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  truss_check_dependency(GCC 16 CMAKE_CXX_COMPILER ${CMAKE_CXX_COMPILER_VERSION})
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  truss_check_dependency(Clang 22 CMAKE_CXX_COMPILER ${CMAKE_CXX_COMPILER_VERSION})
endif()
find_package(PkgConfig QUIET)
truss_check_dependency(pkg-config "" PKG_CONFIG_FOUND "")
find_package(Threads REQUIRED)

truss_find_package(absl 20220623 CONFIG)
truss_find_package(spdlog 1.10 CONFIG)
truss_find_module(isal libisal 2.30)

if(TRUSS_CLIENT)
  # Only protobuf's own package links its Abseil dependencies. Debian does not ship that package, and a parent project may
  # already have used CMake's module.
  if(NOT TARGET protobuf::libprotobuf)
    find_package(Protobuf QUIET CONFIG)
  endif()
  if(NOT TARGET protobuf::libprotobuf)
    find_package(Protobuf QUIET MODULE)
  endif()
  set(truss_has_protobuf OFF)
  if(TARGET protobuf::libprotobuf AND TARGET protobuf::protoc)
    set(truss_has_protobuf ON)
  endif()
  truss_check_dependency("protobuf with protoc" 3.21 truss_has_protobuf "${Protobuf_VERSION}")

  find_package(OpenSSL QUIET)
  truss_check_dependency(OpenSSL 3.0 OPENSSL_FOUND "${OPENSSL_VERSION}")
  truss_find_module(nghttp2 libnghttp2 1.52)
  # Debian 12 has backported this function from nghttp2 1.61.
  if(nghttp2_VERSION VERSION_LESS 1.61)
    truss_check_function(nghttp2 "libnghttp2 1.61" nghttp2/nghttp2.h nghttp2_option_set_max_continuations)
  endif()
  truss_find_module(cares libcares 1.18)
  truss_find_headers(Asio 1.22 asio/version.hpp ASIO_VERSION)
  truss_find_headers(Boost 1.74 boost/version.hpp BOOST_VERSION)

  # Another project needs RapidJSON only if it links truss::peer or truss::replica.
  set(truss_unmet_before "${truss_unmet}")
  truss_find_headers(RapidJSON 1.1 rapidjson/rapidjson.h RAPIDJSON_MAJOR_VERSION RAPIDJSON_MINOR_VERSION)
  if("${truss_unmet}" STREQUAL "${truss_unmet_before}")
    list(APPEND TRUSS_PROMISED_CLOSURE json cluster store/snap peer replica)
  elseif(NOT PROJECT_IS_TOP_LEVEL)
    set(truss_unmet "${truss_unmet_before}")
    message(STATUS "truss: RapidJSON 1.1 was not found, so truss::peer and truss::replica are not available")
  endif()
endif()

if(PROJECT_IS_TOP_LEVEL)
  truss_find_package(CLI11 2.1 CONFIG)
  truss_find_module(curl libcurl 7.88)
  truss_find_module(nettle nettle 3.7)
  truss_find_module(pugixml pugixml 1.13)
  truss_find_module(sodium libsodium 1.0.18)
  truss_find_module(yaml yaml-0.1 0.2.5)
  truss_find_module(zstd libzstd 1.5.4)
  truss_find_headers(Cereal 1.3.2 cereal/version.hpp CEREAL_VERSION_MAJOR CEREAL_VERSION_MINOR CEREAL_VERSION_PATCH)
  find_library(JEMALLOC_LIBRARY jemalloc)
  truss_check_dependency(jemalloc "" JEMALLOC_LIBRARY "")
  if(NOT TRUSS_STATIC)  # The static build uses only the headers of fmt, through spdlog's target.
    truss_find_package(fmt 9.1 CONFIG)
  endif()
  if(TRUSS_BUILD_TESTS)
    truss_find_package(doctest 2.4.9 CONFIG)
  endif()
endif()

truss_report_dependencies()

if(TRUSS_CLIENT)
  if(cares_VERSION VERSION_GREATER_EQUAL 1.28)  # It deprecates calls whose successors Debian 12 lacks.
    target_compile_definitions(PkgConfig::cares INTERFACE CARES_NO_DEPRECATED)
  endif()
  # RapidJSON 1.1.0 has an ill-formed assignment operator in a template, which Truss never instantiates.
  target_compile_options(truss_rapidjson INTERFACE $<$<CXX_COMPILER_ID:GNU>:-Wno-template-body>
    "$<$<CXX_COMPILER_ID:Clang>:-fdelayed-template-parsing;-Wno-delayed-template-parsing-in-cxx20>")
  target_compile_definitions(truss_asio INTERFACE
    ASIO_STANDALONE ASIO_SEPARATE_COMPILATION ASIO_NO_DEPRECATED
    # Private names keep the linker from mixing these headers' code with an application's own Asio or Beast.
    asio=truss_asio asio_signal_handler=truss_asio_signal_handler beast=truss_beast
    # Asio finds aligned_alloc only if a standard header comes first; both ways must not mix.
    ASIO_DISABLE_STD_ALIGNED_ALLOC)
  target_link_libraries(truss_asio INTERFACE Threads::Threads)
endif()

# Libraries in a private prefix, such as a conda environment, must be found without LD_LIBRARY_PATH: by the linker, by the
# loader, and by the dlopen() of libcurl.
list(REMOVE_DUPLICATES truss_library_dirs)
list(FILTER truss_library_dirs EXCLUDE REGEX "^(/usr)?/lib")
if(PROJECT_IS_TOP_LEVEL AND NOT TRUSS_STATIC AND NOT CMAKE_CROSSCOMPILING)
  list(APPEND CMAKE_BUILD_RPATH ${truss_library_dirs})
  list(APPEND CMAKE_INSTALL_RPATH ${truss_library_dirs})
  foreach(directory IN LISTS truss_library_dirs)
    add_link_options(LINKER:-rpath-link,${directory})
  endforeach()
endif()
