truss_test(walctl SOURCES db_history_test.cc fields_test.cc golden_test.cc log_test.cc revisions_test.cc
  LINK tool_documents walctl_commands tool waltool wal raft bolt schema test_support proto common)
truss_test(walctl-replica SOURCES replica_test.cc LINK waltool replica common_testing test_support)
truss_test(walctl-belonging SOURCES belonging_test.cc
  LINK walctl_commands waltool common_testing test_support tool bolt schema wal raft common)
