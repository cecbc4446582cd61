truss_test(member
  SOURCES config_file_test.cc discovery_options_test.cc flags_test.cc go_args_test.cc help_test.cc options_test.cc proxy_flags_test.cc
    resources_test.cc sd_notify_test.cc tls_options_test.cc ${PROJECT_SOURCE_DIR}/cmd/member/sd_notify.cc ${PROJECT_SOURCE_DIR}/cmd/member/signals.cc
    certificate_expiry_test.cc ${PROJECT_SOURCE_DIR}/cmd/member/certificate_expiry.cc
  LINK tool_documents member_proxy_options member_options api server net test_support tool common_testing common)
