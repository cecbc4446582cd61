truss_test(tool SOURCES arguments_test.cc bus_error_test.cc child_process_test.cc command_test.cc documents_test.cc lock_holder_test.cc
  member_files_test.cc next_test.cc progress_test.cc prose_test.cc report_test.cc unfinished_test.cc conventions_test.cc
  LINK tool_documents tool test_support common)
