add_test(NAME scripts-count-cases
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/count-cases.sh ${CMAKE_SOURCE_DIR})

add_test(NAME scripts-dependencies
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/dependencies.sh ${CMAKE_COMMAND} ${CMAKE_CXX_COMPILER})

add_test(NAME scripts-subproject
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/subproject.sh ${CMAKE_COMMAND} ${CMAKE_CXX_COMPILER})
if(TRUSS_SANITIZE)
  set_tests_properties(scripts-subproject PROPERTIES LABELS long)
endif()

add_test(NAME scripts-first-minutes COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/first-minutes.sh)
set_tests_properties(scripts-first-minutes PROPERTIES LABELS "${TRUSS_PROCESS_LABELS}" TIMEOUT 900
  ENVIRONMENT "TRUSS_SOURCE=${CMAKE_SOURCE_DIR};TRUSS_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
truss_test_needs(scripts-first-minutes ${TRUSS_COMMANDS})

add_test(NAME scripts-selection COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/selection.sh ${CMAKE_BINARY_DIR})

foreach(test IN ITEMS count-cases dependencies subproject selection)
  truss_test_needs(scripts-${test})
endforeach()
