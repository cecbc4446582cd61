# The commands apart from the program, so that tests can run them.
add_library(truss_walctl_commands STATIC
  commands.cc dump.cc entry_output.cc fsck.cc history.cc info.cc mend.cc migrate.cc record_output.cc remember.cc session.cc stream_decoder.cc survey.cc
  log_search.cc)
target_include_directories(truss_walctl_commands PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(truss_walctl_commands PUBLIC truss_tool truss_waltool truss_common PRIVATE truss_cluster truss_snap truss_flags)

truss_command(walctl SOURCES main.cc LINK walctl_commands tool waltool common)
