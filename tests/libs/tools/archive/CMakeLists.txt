truss_test(archive SANITIZED
  SOURCES aws_test.cc format_test.cc restore_test.cc retention_test.cc small_archive.cc store_test.cc time_test.cc writer_test.cc
  LINK archive snaptool bolt client schema snap common common_testing test_support)
target_include_directories(tests-archive PRIVATE ${CMAKE_SOURCE_DIR}/libs/tools/archive/src)
add_dependencies(tests-archive member)  # A drill starts a member.
