# The Debian packages in a clean machine, and the examples as a project elsewhere would build them.
add_test(NAME packages COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/packages.sh ${CMAKE_BINARY_DIR})
set_tests_properties(packages PROPERTIES LABELS long TIMEOUT 1800 RUN_SERIAL ON)
set_property(GLOBAL APPEND PROPERTY TRUSS_LONG_TESTS programs)

add_test(NAME image COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/image.sh ${CMAKE_BINARY_DIR})
set_tests_properties(image PROPERTIES LABELS long TIMEOUT 1800 RUN_SERIAL ON DEPENDS packages
  ENVIRONMENT "TRUSS_SOURCE=${CMAKE_SOURCE_DIR};TRUSS_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")

add_test(NAME examples COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/examples.sh ${CMAKE_BINARY_DIR})
set_tests_properties(examples PROPERTIES LABELS long TIMEOUT 3600 RUN_SERIAL ON
  ENVIRONMENT "TRUSS_SOURCE=${CMAKE_SOURCE_DIR};TRUSS_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")

# The files that `cmake --install` installs are complete, and the installed member runs.
add_test(NAME packages-install COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/install.sh ${CMAKE_BINARY_DIR})
truss_test_needs(packages-install programs)
