truss_fuzz(top_report
  SOURCES report_fuzz.cc
  LINK top
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/report)
