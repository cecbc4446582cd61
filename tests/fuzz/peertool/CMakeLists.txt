truss_fuzz(peertool_report
  SOURCES report_fuzz.cc
  LINK peertool
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/report)
truss_fuzz(peertool_profile
  SOURCES profile_fuzz.cc
  LINK peertool
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/profile)
truss_fuzz(peertool_control
  SOURCES control_fuzz.cc
  LINK peertool
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/control)
