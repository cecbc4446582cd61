# Every outside package of the house, each as one imported or interface target (docs/decisions/).
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
find_package(absl REQUIRED)
find_package(spdlog REQUIRED)
pkg_check_modules(isal REQUIRED IMPORTED_TARGET libisal)

if(TRUSS_CLIENT)
  find_package(Protobuf REQUIRED)
  find_package(OpenSSL REQUIRED)
  pkg_check_modules(nghttp2 REQUIRED IMPORTED_TARGET libnghttp2)
  pkg_check_modules(cares REQUIRED IMPORTED_TARGET libcares)
  if(cares_VERSION VERSION_GREATER_EQUAL 1.28)  # it deprecates calls whose successors Debian 12 lacks
    target_compile_definitions(PkgConfig::cares INTERFACE CARES_NO_DEPRECATED)
  endif()

  find_path(TRUSS_HTTP_PARSER_INCLUDE http_parser.h REQUIRED)
  find_library(TRUSS_HTTP_PARSER_LIBRARY http_parser REQUIRED)
  add_library(truss_http_parser INTERFACE)
  target_include_directories(truss_http_parser SYSTEM INTERFACE ${TRUSS_HTTP_PARSER_INCLUDE})
  target_link_libraries(truss_http_parser INTERFACE ${TRUSS_HTTP_PARSER_LIBRARY})

  find_path(TRUSS_ASIO_INCLUDE asio.hpp REQUIRED)
  add_library(truss_asio INTERFACE)
  target_include_directories(truss_asio SYSTEM INTERFACE ${TRUSS_ASIO_INCLUDE})
  target_compile_definitions(truss_asio INTERFACE
    ASIO_STANDALONE ASIO_SEPARATE_COMPILATION ASIO_NO_DEPRECATED
    # Asio finds aligned_alloc only if a standard header comes first; both ways must not mix.
    ASIO_DISABLE_STD_ALIGNED_ALLOC)
  target_link_libraries(truss_asio INTERFACE Threads::Threads)
endif()

if(PROJECT_IS_TOP_LEVEL)
  find_package(yaml-cpp REQUIRED)
  pkg_check_modules(zstd REQUIRED IMPORTED_TARGET libzstd)
  pkg_check_modules(sodium REQUIRED IMPORTED_TARGET libsodium)
  pkg_check_modules(pugixml REQUIRED IMPORTED_TARGET pugixml)
  pkg_check_modules(curl REQUIRED libcurl)
  find_library(JEMALLOC_LIBRARY jemalloc REQUIRED)
  pkg_check_modules(nettle REQUIRED IMPORTED_TARGET nettle>=3.7)
endif()
