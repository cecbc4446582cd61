# The commands apart from the program, so that tests can link them.
add_library(truss_peerbench_commands STATIC
  channels.cc commands.cc compare.cc doctor.cc heartbeat.cc mix.cc session.cc typed_options.cc
  top.cc top_source.cc top_view.cc remote.cc serve.cc)
target_include_directories(truss_peerbench_commands PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(truss_peerbench_commands PUBLIC truss_tool truss_peertool truss_snaptool truss_top truss_common PRIVATE truss_flags)

truss_command(peerbench SOURCES main.cc LINK peerbench_commands tool common)
