truss_test(agreement SOURCES damage_test.cc verdict_test.cc
  LINK boltctl_commands snapctl_commands walctl_commands tool snap schema bolt common common_testing test_support)

# All 2,000 kinds of damage, for scripts/soak.
add_test(NAME agreement-long COMMAND tests-agreement -tc=*damaged* WORKING_DIRECTORY ${CMAKE_BINARY_DIR})
set_tests_properties(agreement-long PROPERTIES LABELS long TIMEOUT 3600 ENVIRONMENT TRUSS_DAMAGES=2000)
