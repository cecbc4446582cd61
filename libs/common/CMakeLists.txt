# spdlog's shared library would add 1,200 symbol lookups to each start. Another project keeps its own choice.
set(spdlog spdlog::spdlog)
if(PROJECT_IS_TOP_LEVEL AND BUILD_SHARED_LIBS AND NOT TRUSS_SANITIZE AND TARGET spdlog::spdlog_header_only)
  set(spdlog spdlog::spdlog_header_only)
endif()

truss_library(common
  SOURCES
    src/base64.cc
    src/bytes.cc
    src/check.cc
    src/claim.cc
    src/clock.cc
    src/coding.cc
    src/crc32c.cc
    src/crc32c_combine.cc
    src/error.cc
    src/executor.cc
    src/fatal_exit.cc
    src/file_identity.cc
    src/file_system.cc
    src/go_duration.cc
    src/go_sort.cc
    src/gzip_file.cc
    src/input_files.cc
    src/journal_sink.cc
    src/log.cc
    src/log_file_sink.cc
    src/log_queue.cc
    src/log_rotation.cc
    src/log_text.cc
    src/mapped_file.cc
    src/memory_meter.cc
    src/posix_file.cc
    src/posix_file_system.cc
    src/process.cc
    src/random.cc
    src/shared_bytes_pool.cc
    src/text.cc
    src/pool_executor.cc
    src/inline_scope.cc
    src/text_file.cc
    src/hex.cc
    src/unescape.cc
    src/gzip_encoder.cc
    src/metrics_reader.cc
    src/url.cc
    src/version.cc
    src/visible_text.cc
    src/cgroup.cc
    src/resource_limits.cc
    src/byte_size.cc
    src/pem.cc
    src/own_files.cc
    src/batch_log.cc
    src/thread_pool.cc
    src/json_writer.cc
    src/metrics_text.cc
    src/format.cc
    src/spelling.cc
    src/file_writes.cc
    src/rename_over.cc
  PUBLIC absl::any_invocable Threads::Threads
  PRIVATE PkgConfig::isal ${spdlog} absl::strings absl::time)

# The commit that it is built from: looked up by each build, in a file of its own that few things depend on.
set(commit_header ${CMAKE_CURRENT_BINARY_DIR}/truss_commit.h)
add_custom_target(truss_commit BYPRODUCTS ${commit_header} VERBATIM COMMAND ${CMAKE_COMMAND}
  -DSOURCE=${PROJECT_SOURCE_DIR} -DHEADER=${commit_header} -P ${PROJECT_SOURCE_DIR}/cmake/TrussCommit.cmake)
add_dependencies(truss_common truss_commit)
set_source_files_properties(src/version.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON
  INCLUDE_DIRECTORIES ${CMAKE_CURRENT_BINARY_DIR} COMPILE_DEFINITIONS TRUSS_VERSION="${PROJECT_VERSION}")

if(TRUSS_BUILD_TESTS)
  add_subdirectory(testing)
endif()
