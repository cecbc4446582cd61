truss_test(mvcc SANITIZED
  SOURCES
    artefact_test.cc
    backend_test.cc
    compaction_test.cc
    corruption_test.cc
    counted_index_test.cc
    hash_kv_test.cc
    install_test.cc
    key_index_test.cc
    lessor_test.cc
    lookup_test.cc
    model_test.cc
    range_test.cc
    restore_test.cc
    slots_test.cc
    received_index_test.cc
    store_test.cc
    txn_check_test.cc
    txn_test.cc
    watch_replay_test.cc
    watch_test.cc
    range_cost_test.cc
    range_model_test.cc
    watch_load_test.cc
    checkpoint_comparison.cc
    checkpoint_test.cc
    io_budget_test.cc
    large_values_test.cc
    growth_test.cc
  LINK lease mvcc schema bolt common common_testing test_support)
target_include_directories(tests-mvcc PRIVATE ${PROJECT_SOURCE_DIR}/libs/store/mvcc/src)
target_link_libraries(tests-mvcc PRIVATE absl::btree absl::flat_hash_map absl::inlined_vector)

truss_test(mvcc_crash
  SOURCES crash_test.cc
  LINK lease mvcc schema bolt common common_testing)

truss_test(mvcc_threads
  SOURCES threads_test.cc
  LINK lease mvcc schema bolt common test_support
  LABELS threads)

truss_test(mvcc_lease_keys SANITIZED
  SOURCES lease_keys_test.cc ../../../support/heap_count.cc
  LINK mvcc schema bolt common test_support)
target_include_directories(tests-mvcc_lease_keys PRIVATE ${PROJECT_SOURCE_DIR}/libs/store/mvcc/src ${PROJECT_SOURCE_DIR}/libs/store/mvcc/lease)
target_link_libraries(tests-mvcc_lease_keys PRIVATE absl::btree absl::inlined_vector)

truss_test(mvcc_start_memory SANITIZED
  SOURCES start_memory_test.cc ../../../support/heap_count.cc
  LINK mvcc schema bolt common common_testing test_support
  LABELS threads)
target_include_directories(tests-mvcc_start_memory PRIVATE ${PROJECT_SOURCE_DIR}/libs/store/mvcc/src)
target_link_libraries(tests-mvcc_start_memory PRIVATE absl::btree absl::flat_hash_map absl::inlined_vector)
