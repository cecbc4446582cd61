# Builds statically linked programs. Dependencies are searched for in a sysroot that contains only static libraries.
set(TRUSS_STATIC_ROOT ${CMAKE_BINARY_DIR}/libraries/root)
execute_process(COMMAND ${PROJECT_SOURCE_DIR}/scripts/lib/static-libraries ${TRUSS_STATIC} ${CMAKE_BINARY_DIR}/libraries
  COMMAND_ERROR_IS_FATAL ANY)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS scripts/packages)

set(CMAKE_FIND_ROOT_PATH ${TRUSS_STATIC_ROOT})
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
foreach(kind LIBRARY INCLUDE PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${TRUSS_STATIC_ROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${TRUSS_STATIC_ROOT}/usr/lib/${CMAKE_LIBRARY_ARCHITECTURE}/pkgconfig)
include_directories(SYSTEM ${TRUSS_STATIC_ROOT}/usr/include ${TRUSS_STATIC_ROOT}/usr/include/${CMAKE_LIBRARY_ARCHITECTURE})

# Debian has no static builds of spdlog or fmt, so both are used as header-only libraries.
add_library(spdlog::spdlog INTERFACE IMPORTED)
target_compile_definitions(spdlog::spdlog INTERFACE SPDLOG_FMT_EXTERNAL FMT_HEADER_ONLY)
file(TOUCH ${CMAKE_FIND_PACKAGE_REDIRECTS_DIR}/spdlog-config.cmake)  # Makes find_package(spdlog) a no-op.

add_compile_options(-ffunction-sections -fdata-sections)
add_link_options(-static-pie -Wl,--gc-sections,-z,noexecstack)
set(CMAKE_SKIP_RPATH ON)  # glibc aborts a static program that has an RPATH.

# truss_command() links this object library into every program.
add_library(truss_any_linux OBJECT packaging/any_linux.cc)
target_link_libraries(truss_any_linux PRIVATE truss_flags OpenSSL::Crypto)
target_link_options(truss_any_linux INTERFACE -Wl,--wrap=X509_get_default_cert_file)

# Dynamic builds load libcurl on demand. A static program cannot do that, so it links libcurl directly.
find_library(TRUSS_CURL_LIBRARY curl REQUIRED)
add_library(truss_static_curl INTERFACE)
target_compile_definitions(truss_static_curl INTERFACE TRUSS_CURL_LINKED)
target_link_libraries(truss_static_curl INTERFACE ${TRUSS_CURL_LIBRARY} OpenSSL::SSL)

include(TrussProfile)
