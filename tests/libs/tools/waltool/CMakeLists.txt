# The library's decisions, with the independent oracle in truth.cc.
truss_test(waltool
  SOURCES advice_test.cc corpus.cc corpus_test.cc exhaustive_test.cc follower_test.cc histories_test.cc hole_rule_test.cc migrate_test.cc
    model_log.cc remember_test.cc repair_test.cc sim_member.cc start_test.cc survey_test.cc truth.cc
  LINK waltool disk common_testing test_support tool bolt schema wal raft common)
target_include_directories(tests-waltool PRIVATE ${PROJECT_SOURCE_DIR}/tests)
truss_test(walctl-replica SOURCES replica_test.cc LINK waltool replica common_testing test_support)

# What the three tools say about the same damaged files.
truss_test(waltool-commands SOURCES belonging_test.cc damage_test.cc db_history_test.cc verdict_test.cc
  LINK boltctl_commands snapctl_commands walctl_commands waltool tool snap schema bolt wal raft common common_testing test_support)

# All 2,000 kinds of damage, for scripts/soak.
add_test(NAME agreement-long COMMAND tests-waltool-commands -tc=*damaged* WORKING_DIRECTORY ${CMAKE_BINARY_DIR})
set_tests_properties(agreement-long PROPERTIES LABELS long TIMEOUT 3600 ENVIRONMENT TRUSS_DAMAGES=2000)
