truss_fuzz(resource_limits
  SOURCES resource_limits_fuzz.cc
  LINK common
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)

truss_fuzz(pem
  SOURCES pem_fuzz.cc
  LINK common
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/pem)
