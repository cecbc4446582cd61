truss_fuzz(api_json
  SOURCES json_fuzz.cc
  LINK api proto common
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus_json)
target_include_directories(fuzz-api_json PRIVATE ${CMAKE_SOURCE_DIR}/libs/node/api/src)

truss_fuzz(api_wire
  SOURCES wire_fuzz.cc
  LINK api mvcc proto common
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus_wire)
target_include_directories(fuzz-api_wire PRIVATE ${CMAKE_SOURCE_DIR}/libs/node/api/src)
