truss_test(boltctl
  SOURCES
    auth_test.cc
    compact_test.cc
    damage_test.cc
    documents_test.cc
    golden_test.cc
    other_programs_test.cc
    scan_test.cc
  LINK tool_documents boltctl_commands bolttool schema bolt tool common common_testing truss_test_support)
truss_test(boltctl_surgery
  SOURCES
    page_test.cc
    surgery_test.cc
  LINK boltctl_commands bolttool bolt tool common common_testing truss_test_support)

# Every bit of the small files, for scripts/soak.
add_test(NAME boltctl-every-bit COMMAND tests-boltctl -tc=*damage*)
set_tests_properties(boltctl-every-bit PROPERTIES
  LABELS long TIMEOUT 7200 ENVIRONMENT TRUSS_BITS=1)
