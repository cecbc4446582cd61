truss_test(snapctl
  SOURCES artefact_test.cc commands_test.cc cut_test.cc damage_test.cc diff_test.cc golden_test.cc hash_kv_test.cc image_sink_test.cc live_key_counter_test.cc member_options_test.cc
    restore_crash_test.cc restore_test.cc save_test.cc small_db.cc surroundings_test.cc verify_test.cc
  LINK snapctl_commands snaptool tool snap wal bolt schema server common common_testing test_support absl::flat_hash_set)
target_include_directories(tests-snapctl PRIVATE ${CMAKE_SOURCE_DIR}/libs/tools/snaptool/src)

truss_test(snapctl-long SOURCES damage_long_test.cc small_db.cc
  LINK snaptool snap bolt schema common test_support LABELS long TIMEOUT 1800)
