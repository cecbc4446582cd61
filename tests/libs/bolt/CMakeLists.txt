# The private headers are on the path: allocation, meta pages and page sets have tests of their own.
function(bolt_test name)
  truss_test(${name} BUSY ${ARGN})
  target_include_directories(tests-${name} PRIVATE ${PROJECT_SOURCE_DIR}/libs/bolt/src)
endfunction()

bolt_test(bolt SANITIZED
  SOURCES
    bucket_test.cc
    checksum_test.cc
    corrupt_test.cc
    cursor_test.cc
    defragmentation_test.cc
    freelist_test.cc
    full_disk_test.cc
    golden_test.cc
    immutable_lookup_test.cc
    meta_test.cc
    misuse_test.cc
    known_leaves_test.cc open_test.cc
    options_test.cc
    sound_root_test.cc
    tree_test.cc
    tx_test.cc
    write_back_test.cc
    unused_space_test.cc
    live_check_test.cc
  LINK bolt common_testing truss_test_support absl::btree absl::flat_hash_map)

bolt_test(bolt_property
  SOURCES property_test.cc
  LINK bolt common_testing truss_test_support)

bolt_test(bolt_crash
  SOURCES crash_test.cc defragmentation_crash_test.cc
  LINK bolt common_testing truss_test_support)

bolt_test(bolt_single_thread
  SOURCES single_thread_test.cc
  LINK bolt)

bolt_test(bolt_threads
  SOURCES threads_test.cc
  LINK bolt
  LABELS threads)

truss_test(bolt_interop
  SOURCES interop_test.cc
  LINK bolt truss_test_support
  LABELS interop)
