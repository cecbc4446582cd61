truss_test(walctl SOURCES fields_test.cc golden_test.cc log_test.cc revisions_test.cc
  LINK tool_documents walctl_commands tool waltool wal raft bolt schema test_support proto common)
