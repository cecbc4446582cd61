# Each directory here is a subject. Its files share pytest processes, because each process spends a second or two on its start:
#   e2e-SUBJECT             the files in default-files
#   e2e-SUBJECT-N           the other files, in groups, with the label `extended` (scripts/test --all)
#   e2e-SUBJECT-long-NAME   the tests in test_NAME.py that are marked long (scripts/soak)
#   e2e-SUBJECT-long-N      under ASan, the tests that only scripts/soak runs there, in groups

# A larger group would keep one core busy after the other tests have finished.
set(files_per_process 5)

# e2e_test(NAME FILES MARKERS LABELS TIMEOUT): runs the tests of FILES that the pytest expression MARKERS selects.
function(e2e_test name files markers labels timeout)
  if(NOT files)
    return()
  endif()
  add_test(NAME ${name} COMMAND ${PROJECT_SOURCE_DIR}/scripts/e2e -m ${markers} --allow-empty ${files})
  truss_test_needs(${name} e2e-programs)
  # These tests wait more than they compute, so they start first and overlap with the CPU-bound tests.
  set(slots 1)
  set(cost 100)
  if(name MATCHES "^e2e-cluster" AND NOT markers STREQUAL "long")
    set(slots 2)
    set(cost 200)
  endif()
  set_tests_properties(${name} PROPERTIES LABELS "${labels}" TIMEOUT ${timeout} PROCESSORS ${slots} COST ${cost}
    ENVIRONMENT "TRUSS_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY};TRUSS_SANITIZE=${TRUSS_SANITIZE}")
endfunction()

# e2e_select(OUT PATTERN FILE...): returns the files whose text matches PATTERN.
function(e2e_select out pattern)
  set(selected)
  foreach(file IN LISTS ARGN)
    file(READ ${file} text)
    if(text MATCHES "${pattern}")
      list(APPEND selected ${file})
    endif()
  endforeach()
  set(${out} ${selected} PARENT_SCOPE)
endfunction()

# e2e_groups(PREFIX FILES MARKERS LABELS TIMEOUT): like e2e_test, but registers one numbered test for each group of files.
function(e2e_groups prefix rest markers labels timeout)
  set(number 1)
  while(rest)
    list(SUBLIST rest 0 ${files_per_process} group)
    list(REMOVE_ITEM rest ${group})
    e2e_test(${prefix}-${number} "${group}" "${markers}" "${labels}" ${timeout})
    math(EXPR number "${number} + 1")
  endwhile()
endfunction()

# e2e_long_tests(SUBJECT FILE...): gives each file its own process, because its long tests can wait for half an hour.
function(e2e_long_tests subject)
  foreach(file IN LISTS ARGN)
    string(REGEX REPLACE ".*/test_(.*)\\.py$" "e2e-${subject}-long-\\1" name ${file})
    e2e_test(${name} ${file} long "interop;long" 28800)
    # These tests saturate the CPUs, or judge measured speeds or CPU delays, so they need an idle machine.
    if(name MATCHES "-long-(peerbench|bottlenecks|overload)|-manual-long-tools")
      set_tests_properties(${name} PROPERTIES RUN_SERIAL ON)
    elseif(name MATCHES "-long-(examples|sole_voters|followed_advice)$")
      set_tests_properties(${name} PROPERTIES COST 200) # These tests take longest, so they start first.
    endif()
  endforeach()
endfunction()

file(GLOB all_files CONFIGURE_DEPENDS */test_*.py)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${all_files} default-files)
file(STRINGS default-files default_files REGEX "^[^#]")
list(TRANSFORM default_files PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
list(TRANSFORM all_files REPLACE ".*/([^/]+)/[^/]+$" "\\1" OUTPUT_VARIABLE subjects)
list(REMOVE_DUPLICATES subjects)

foreach(subject IN LISTS subjects)
  set(files ${all_files})
  list(FILTER files INCLUDE REGEX "/${subject}/[^/]+$")
  if(TRUSS_SANITIZE MATCHES "thread")
    e2e_select(marked "mark\\.tsan" ${files})
    e2e_test(e2e-${subject} "${marked}" "tsan and not long" "interop;threads" 1800)
  elseif(TRUSS_SANITIZE)
    # Sanitizers slow the servers down, so all but the tests of bad input are left to `scripts/soak sanitized`.
    e2e_select(marked "mark\\.asan" ${files})
    e2e_test(e2e-${subject} "${marked}" "asan and not long" interop 1800)
    e2e_groups(e2e-${subject}-long "${files}" "not asan and not long" "interop;long" 14400)
  else()
    set(defaults ${default_files})
    list(FILTER defaults INCLUDE REGEX "/${subject}/[^/]+$")
    if(NOT defaults)
      message(FATAL_ERROR "truss: tests/e2e/default-files lists no file of the subject ${subject}; add one")
    endif()
    e2e_long_tests(${subject} ${files})
    e2e_select(only_long "\npytestmark = [^\n]*mark\\.long" ${files})
    list(REMOVE_ITEM files ${defaults} ${only_long})
    e2e_test(e2e-${subject} "${defaults}" "not long" interop 1800)
    e2e_groups(e2e-${subject} "${files}" "not long" "interop;extended" 1800)
  endif()
endforeach()

add_executable(rewrite_log rewrite_log.cc)
target_link_libraries(rewrite_log PRIVATE truss_wal truss_snap truss_flags)
truss_for_processes(rewrite_log)

truss_command(example-counter SOURCES ${PROJECT_SOURCE_DIR}/examples/counter.cc LINK replica peer)
truss_for_processes(example-counter)
