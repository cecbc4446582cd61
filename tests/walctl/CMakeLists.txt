truss_test(walctl SOURCES db_history_test.cc fields_test.cc golden_test.cc log_test.cc revisions_test.cc
  LINK walctl_commands tool waltool wal raft bolt schema test_support proto common)
truss_test(walctl-verdicts
  SOURCES corpus.cc corpus_test.cc exhaustive_test.cc follower_test.cc histories_test.cc hole_rule_test.cc model_log.cc start_test.cc
    survey_test.cc truth.cc
  LINK waltool common_testing test_support wal raft common)
truss_test(walctl-belonging SOURCES belonging_test.cc
  LINK walctl_commands waltool common_testing test_support tool bolt schema wal raft common)
truss_test(walctl-mending
  SOURCES corpus.cc migrate_test.cc model_log.cc remember_test.cc repair_test.cc sim_member.cc truth.cc
  LINK waltool common_testing test_support tool bolt schema wal raft common)

# The tools together, on directories of real etcd.
foreach(name damaged damaged-files next one-reading repair-page damaged-newer)
  add_test(NAME interop-${name} COMMAND ${CMAKE_SOURCE_DIR}/tests/interop/${name}.sh)
  set_tests_properties(interop-${name} PROPERTIES LABELS "${TRUSS_PROCESS_LABELS}" TIMEOUT 900 COST 100
    ENVIRONMENT "TRUSS_SOURCE=${CMAKE_SOURCE_DIR};TRUSS_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
endforeach()
set_tests_properties(interop-damaged-newer PROPERTIES LABELS "interop;long" TIMEOUT 1800)
