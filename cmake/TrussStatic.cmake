# Builds statically linked programs. Dependencies are searched for in a sysroot that contains only static libraries.
set(TRUSS_STATIC_ROOT ${CMAKE_BINARY_DIR}/libraries/root)
execute_process(COMMAND ${PROJECT_SOURCE_DIR}/scripts/lib/static-libraries ${TRUSS_STATIC} ${CMAKE_BINARY_DIR}/libraries
  ${CMAKE_C_COMPILER} COMMAND_ERROR_IS_FATAL ANY)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS scripts/packages scripts/lib/static-libraries)

set(CMAKE_FIND_ROOT_PATH ${TRUSS_STATIC_ROOT})
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
foreach(kind LIBRARY INCLUDE PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${TRUSS_STATIC_ROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${TRUSS_STATIC_ROOT}/usr/lib/${CMAKE_LIBRARY_ARCHITECTURE}/pkgconfig)

# The generated code must match Debian's libprotobuf, even if PATH has a newer protoc.
set(Protobuf_PROTOC_EXECUTABLE /usr/bin/protoc CACHE FILEPATH "Debian's Protocol Buffers compiler")

# The host provides only the compiler, with its own headers, libstdc++ and libgcc. The directories are named
# explicitly, because a cross compiler searches its own C library before a sysroot.
set(CMAKE_CXX_STANDARD_INCLUDE_DIRECTORIES ${CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES})
list(FILTER CMAKE_CXX_STANDARD_INCLUDE_DIRECTORIES INCLUDE REGEX "/c\\+\\+/|/lib/gcc")
list(APPEND CMAKE_CXX_STANDARD_INCLUDE_DIRECTORIES
  ${TRUSS_STATIC_ROOT}/usr/include/${CMAKE_LIBRARY_ARCHITECTURE} ${TRUSS_STATIC_ROOT}/usr/include)
add_compile_options(-nostdinc)
add_link_options(--sysroot=${TRUSS_STATIC_ROOT} -B${TRUSS_STATIC_ROOT}/usr/lib/${CMAKE_LIBRARY_ARCHITECTURE})
set(CMAKE_CXX_STANDARD_LIBRARIES "-lzstd -lz")  # Debian's libcrypto needs them, and not every CMake release adds them.

# Debian has no static builds of spdlog or fmt, so both are used as header-only libraries.
add_library(spdlog::spdlog INTERFACE IMPORTED)
target_compile_definitions(spdlog::spdlog INTERFACE SPDLOG_FMT_EXTERNAL FMT_HEADER_ONLY)
file(TOUCH ${CMAKE_FIND_PACKAGE_REDIRECTS_DIR}/spdlog-config.cmake)  # Makes find_package(spdlog) a no-op.

add_compile_options(-ffunction-sections -fdata-sections)
add_link_options(-static-pie -Wl,--gc-sections,-z,noexecstack)
set(CMAKE_SKIP_RPATH ON)  # glibc aborts a static program that has an RPATH.

# The runtime libraries of a compiler for a glibc before 2.34, such as conda-forge's, refer to the thread functions
# weakly. A static link leaves a weak reference null, so the linker is told to include each of those functions.
foreach(runtime libstdc++.a libgcc_eh.a)
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=${runtime}
    OUTPUT_VARIABLE path OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  execute_process(COMMAND ${CMAKE_NM} --undefined-only --quiet ${path} OUTPUT_VARIABLE symbols COMMAND_ERROR_IS_FATAL ANY)
  string(REGEX MATCHALL " w (_*pthread|sched)_[a-z_]+" weak "${symbols}")
  list(TRANSFORM weak REPLACE " w " "-Wl,--require-defined=")
  add_link_options(${weak})
endforeach()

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
