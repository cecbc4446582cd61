truss_library(top
  SOURCES
    src/json.cc
    src/noisy.cc
    src/report.cc
    src/text.cc
  PUBLIC common
  PRIVATE json)
