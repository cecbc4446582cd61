truss_test(snaptool
  SOURCES artefact_test.cc cluster_choice_test.cc damage_test.cc diff_test.cc hash_kv_test.cc image_sink_test.cc live_key_counter_test.cc member_options_test.cc
    newest_records_test.cc object_plan_test.cc restore_crash_test.cc restore_test.cc small_db.cc undelete_test.cc verify_test.cc
  LINK snaptool display tool snap wal bolt schema server common common_testing test_support test_servers absl::flat_hash_set)
target_include_directories(tests-snaptool PRIVATE ${CMAKE_SOURCE_DIR}/libs/tools/snaptool/src)

truss_test(snaptool-long SOURCES damage_long_test.cc small_db.cc
  LINK snaptool snap bolt schema common test_support LABELS long TIMEOUT 1800)
