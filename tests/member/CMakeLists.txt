truss_test(member
  SOURCES config_file_test.cc discovery_options_test.cc flags_test.cc go_args_test.cc gradual_removal_test.cc help_test.cc options_test.cc proxy_flags_test.cc
    sd_notify_test.cc tls_options_test.cc ${PROJECT_SOURCE_DIR}/cmd/member/sd_notify.cc ${PROJECT_SOURCE_DIR}/cmd/member/signals.cc
    ${PROJECT_SOURCE_DIR}/cmd/member/gradual_removal.cc
  LINK member_proxy_options member_options api server net test_support tool common_testing common)

# What `cmake --install` lays down runs and is complete.
add_test(NAME member-install COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/install.sh ${CMAKE_BINARY_DIR})

# Beside real etcd: the same settings, what the log says, proxies, and how members find each other.
foreach(script logs settings proxies proxy-tls discovery standards late-names)
  add_test(NAME interop-${script} COMMAND ${PROJECT_SOURCE_DIR}/tests/interop/${script}.sh)
  set_tests_properties(interop-${script} PROPERTIES LABELS "${TRUSS_PROCESS_LABELS}" TIMEOUT 900 COST 100
    ENVIRONMENT "TRUSS_SOURCE=${CMAKE_SOURCE_DIR};TRUSS_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
endforeach()
add_test(NAME interop-settings-whole COMMAND ${PROJECT_SOURCE_DIR}/tests/interop/settings.sh numbers twins files spellings places random)
set_tests_properties(interop-settings-whole PROPERTIES LABELS "interop;long" TIMEOUT 7200
  ENVIRONMENT "TRUSS_SOURCE=${CMAKE_SOURCE_DIR};TRUSS_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
