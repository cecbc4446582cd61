truss_test(schema
  SOURCES
    history_test.cc
    key_value_test.cc
    records_test.cc
    revision_test.cc
  LINK schema bolt common test_support)
