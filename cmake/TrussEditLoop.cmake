# Keeps builds short while a developer edits and tests. scripts/test uses both parts of this file.
set(TRUSS_ALONE "" CACHE STRING "Source files, relative to the repository, that are compiled outside their unity units")

# truss_test_needs(TEST [TARGET...]): names the targets that a test runs. A test without this call needs the whole build.
file(WRITE ${PROJECT_BINARY_DIR}/test-targets "")
function(truss_test_needs test)
  list(JOIN ARGN " " targets)
  file(APPEND ${PROJECT_BINARY_DIR}/test-targets "${test} ${targets}\n")
endfunction()

# truss_compile_alone(TARGET...): takes the files of TRUSS_ALONE out of the unity units of these targets.
function(truss_compile_alone)
  foreach(file IN LISTS TRUSS_ALONE)
    set_source_files_properties(${PROJECT_SOURCE_DIR}/${file} TARGET_DIRECTORY ${ARGN} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  endforeach()
endfunction()
