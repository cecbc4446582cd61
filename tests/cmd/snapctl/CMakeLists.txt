truss_test(snapctl
  SOURCES commands_test.cc cut_test.cc golden_test.cc restore_test.cc save_test.cc surroundings_test.cc wal_tail_test.cc ../../libs/tools/snaptool/small_db.cc
  LINK tool_documents snapctl_commands snaptool waltool tool cluster snap wal bolt schema common common_testing test_support)
