add_library(truss_conformance STATIC
  confchange_cases.cc
  datadriven.cc
  harness.cc
  interaction.cc
  quorum_cases.cc)
target_link_libraries(truss_conformance PUBLIC truss_raft truss_raft_trace_text PRIVATE truss_flags)

truss_command(raft_conformance SOURCES main.cc LINK conformance truss_test_support)
add_test(NAME raft_conformance COMMAND raft_conformance --or-skip)
set_tests_properties(raft_conformance PROPERTIES SKIP_REGULAR_EXPRESSION "SKIPPED:")
# Traces of our own, of every command; where the peers' corpus is absent they are what is left.
add_test(NAME raft_traces
  COMMAND raft_conformance --testdata ${CMAKE_CURRENT_SOURCE_DIR}/traces)
truss_test_needs(raft_conformance raft_conformance)
truss_test_needs(raft_traces raft_conformance)
truss_test(conformance SOURCES conformance_test.cc LINK conformance truss_test_support)
add_dependencies(tests-conformance raft_conformance)
