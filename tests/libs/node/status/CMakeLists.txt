truss_test(ui
  SOURCES admission_test.cc history_test.cc findings_test.cc page_test.cc
    cluster_view_test.cc events_test.cc noisy_test.cc survey_test.cc
  LINK ui top net auth mvcc schema bolt common common_testing)
target_include_directories(tests-ui PRIVATE ${PROJECT_SOURCE_DIR}/libs/node/status/ui/src)

add_executable(truss_ui_pages EXCLUDE_FROM_ALL pages.cc)
target_link_libraries(truss_ui_pages PRIVATE truss_ui truss_flags)
set_property(GLOBAL APPEND PROPERTY TRUSS_LONG_TESTS truss_ui_pages)
