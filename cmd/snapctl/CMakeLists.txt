# The commands are a library, so that tests can run them.
add_library(truss_snapctl_commands STATIC
  archive.cc archive_monitor.cc archive_options.cc archive_status.cc commands.cc compare.cc drill.cc get.cc history.cc inspect.cc key_reading.cc
  replayed_source.cc restore.cc retention.cc session.cc transfer.cc undelete.cc undelete_source.cc sources.cc endpoints.cc)
target_include_directories(truss_snapctl_commands PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(truss_snapctl_commands
  PUBLIC truss_snaptool truss_tool truss_common
  PRIVATE truss_display truss_archive truss_cluster truss_net truss_waltool truss_flags)

truss_command(snapctl SOURCES main.cc LINK snapctl_commands tool common)
