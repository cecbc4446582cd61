truss_fuzz(member_config
  SOURCES config_fuzz.cc
  LINK member_options
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/config)
