truss_test(walctl-verdicts
  SOURCES corpus.cc corpus_test.cc exhaustive_test.cc follower_test.cc histories_test.cc hole_rule_test.cc model_log.cc start_test.cc
    survey_test.cc truth.cc advice_test.cc
  LINK waltool common_testing test_support wal raft common)
truss_test(walctl-mending
  SOURCES corpus.cc migrate_test.cc model_log.cc remember_test.cc repair_test.cc sim_member.cc truth.cc
  LINK waltool disk common_testing test_support tool bolt schema wal raft common)
target_include_directories(tests-walctl-mending PRIVATE ${PROJECT_SOURCE_DIR}/tests)
truss_test(walctl-replica SOURCES replica_test.cc LINK waltool replica common_testing test_support)
truss_test(walctl-belonging SOURCES belonging_test.cc db_history_test.cc
  LINK walctl_commands waltool common_testing test_support tool bolt schema wal raft common)
