truss_test(peerbench
  SOURCES
    command_test.cc
    top_test.cc
  LINK tool_documents peertool peerbench_commands net peer tool wal truss_test_support)
target_include_directories(tests-peerbench PRIVATE ${PROJECT_SOURCE_DIR}/libs/tools/peertool/src)
