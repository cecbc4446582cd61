# The commands apart from the program, so that tests can run them.
add_library(truss_boltctl_commands STATIC
  bench.cc check.cc commands.cc compact.cc freelist.cc info.cc output_file.cc page.cc page_item.cc pages.cc pairs.cc
  plot.cc salvage.cc scan.cc session.cc stats.cc surgery.cc top.cc)
target_include_directories(truss_boltctl_commands PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(truss_boltctl_commands
  PUBLIC truss_bolttool truss_tool truss_common
  PRIVATE truss_waltool truss_snap truss_schema absl::flat_hash_set truss_flags)

truss_command(boltctl SOURCES main.cc LINK boltctl_commands tool common)
