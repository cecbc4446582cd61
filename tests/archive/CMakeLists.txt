truss_test(archive
  SOURCES format_test.cc restore_test.cc small_archive.cc store_test.cc
  LINK archive snaptool bolt schema common common_testing test_support)
target_include_directories(tests-archive PRIVATE ${CMAKE_SOURCE_DIR}/libs/tools/archive/src)
add_dependencies(tests-archive member)  # a drill starts one

# archive_test(NAME SCRIPT ARGUMENTS...): real processes
function(archive_test name script)
  add_test(NAME archive-${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
  set_tests_properties(archive-${name} PROPERTIES LABELS "${TRUSS_PROCESS_LABELS}" TIMEOUT 900 COST 100
    ENVIRONMENT "TRUSS_SOURCE=${CMAKE_SOURCE_DIR};TRUSS_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
endfunction()

archive_test(ours scenarios.py ours)
archive_test(real scenarios.py real)
archive_test(chaos chaos.py --seconds 120)
set_tests_properties(archive-chaos PROPERTIES LABELS "interop;long" TIMEOUT 1800)
