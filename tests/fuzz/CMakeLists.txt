# truss_fuzz(NAME SOURCES … LINK … CORPUS folder [ROUNDS of mutations, 3000])
#
# A fuzz target is a file with LLVMFuzzerTestOneInput. With the fuzz preset it becomes a libFuzzer program;
# otherwise a program that replays the corpus and a fixed number of mutations of it. Either way
# ctest runs it as fuzz_NAME; `bin/fuzz-NAME --rounds N FOLDER` digs deeper. Builds without a
# sanitizer leave them out, since they would see less for the same time: `fuzz-targets` has them.
if(CMAKE_CXX_COMPILER_ID MATCHES "Clang" AND TRUSS_SANITIZE)
  foreach(layer IN ITEMS json peertool)  # RapidJSON adds to a null pointer while its stack is empty
    target_compile_options(truss_${layer} PRIVATE
      -fsanitize-ignorelist=${CMAKE_CURRENT_SOURCE_DIR}/ignorelist)
  endforeach()
endif()

add_library(truss_fuzz_replay OBJECT EXCLUDE_FROM_ALL replay_main.cc)
target_link_libraries(truss_fuzz_replay PRIVATE truss_flags)

set(TRUSS_FUZZ_IN_ALL ON)
if(NOT TRUSS_SANITIZE)
  set(TRUSS_FUZZ_IN_ALL OFF)
endif()

function(truss_fuzz name)
  cmake_parse_arguments(ARG "" "CORPUS;ROUNDS" "SOURCES;LINK" ${ARGN})
  if(NOT ARG_ROUNDS)
    set(ARG_ROUNDS 3000)
  endif()
  truss_resolve(link ${ARG_LINK})
  add_executable(fuzz-${name} ${ARG_SOURCES})
  target_link_libraries(fuzz-${name} PRIVATE ${link} truss_flags)
  if(TRUSS_SANITIZE MATCHES "fuzzer")
    target_link_options(fuzz-${name} PRIVATE -fsanitize=fuzzer)
    add_test(NAME fuzz_${name} COMMAND fuzz-${name} -runs=0 ${ARG_CORPUS})
  else()
    target_link_libraries(fuzz-${name} PRIVATE truss_fuzz_replay)
    if(TRUSS_FUZZ_IN_ALL)
      add_test(NAME fuzz_${name} COMMAND fuzz-${name} --rounds ${ARG_ROUNDS} ${ARG_CORPUS})
    else()
      set_target_properties(fuzz-${name} PROPERTIES EXCLUDE_FROM_ALL ON)
    endif()
  endif()
  if(TEST fuzz_${name})
    truss_test_needs(fuzz_${name} fuzz-${name})
    set_tests_properties(fuzz_${name} PROPERTIES TIMEOUT 900 PROCESSORS 3)
  endif()
  add_dependencies(fuzz-targets fuzz-${name})
  file(APPEND ${CMAKE_BINARY_DIR}/fuzz-targets "fuzz-${name} ${ARG_CORPUS}\n")
endfunction()

# All of them, and a list of programs and corpora for scripts/soak.
add_custom_target(fuzz-targets)
file(WRITE ${CMAKE_BINARY_DIR}/fuzz-targets "")

foreach(folder IN ITEMS api archive bolt boltctl common display member mvcc net peer peertool raft replica schema server snap snapctl top wal waltool)
  add_subdirectory(${folder})
endforeach()
