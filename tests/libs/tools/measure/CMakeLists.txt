truss_test(measure
  SOURCES
    chart_test.cc
    closed_loop_view_test.cc
    histogram_test.cc
    open_loop_test.cc
    resampling_test.cc
    steadiness_test.cc
  LINK measure common_testing truss_test_support)
