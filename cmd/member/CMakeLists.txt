# Flags apart from the program, so that tests can link them.
add_library(truss_member_options STATIC
  command_line.cc config_file.cc config_keys.cc config_values.cc feature_gates.cc flag_table.cc go_args.cc help.cc
  options.cc restrictions.cc settings.cc yaml_document.cc
  flags/access.cc flags/clustering.cc flags/logging.cc flags/member.cc flags/program.cc flags/tls.cc
  flags/maintenance.cc
  options/access.cc options/discovery.cc options/log.cc
  options/observation.cc options/process.cc options/resources.cc
  options/server.cc options/tls.cc options/urls.cc
  proxy/command.cc proxy/flags.cc)
target_include_directories(truss_member_options PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(truss_member_options
  PUBLIC truss_api truss_discovery truss_rejoin truss_server truss_net truss_tool truss_common
  PRIVATE PkgConfig::yaml absl::strings truss_json truss_flags)
target_compile_definitions(truss_member_options PRIVATE
  TRUSS_VERSION="${PROJECT_VERSION}"
  TRUSS_ARCH="${TRUSS_ARCH}")

truss_command(member
  SOURCES discover.cc main.cc member.cc member_tls.cc profiles.cc sd_notify.cc
    level_stamp.cc renewed_tls.cc certificate_expiry.cc secrets.cc signals.cc restart.cc
  LINK member_options ui api disk rejoin server peer net common)
if(NOT TRUSS_SANITIZE)  # sanitizers bring an allocator of their own
  target_sources(member PRIVATE allocator.cc)
  target_link_libraries(member PRIVATE ${JEMALLOC_LIBRARY})
endif()
add_subdirectory(proxy)
