truss_test(snap
  SOURCES
    artefact_test.cc
    db_receiver_test.cc
    image_test.cc
    snap_file_test.cc
    snapshotter_test.cc
    v2_store_test.cc
  LINK snap common_testing truss_test_support)
target_include_directories(tests-snap PRIVATE ${CMAKE_SOURCE_DIR}/libs/store/snap/src)
