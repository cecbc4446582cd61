truss_library(measure
  SOURCES
    src/chart.cc
    src/closed_loop_view.cc
    src/histogram.cc
    src/open_loop.cc
    src/resampling.cc
    src/steadiness.cc
  PUBLIC common)
