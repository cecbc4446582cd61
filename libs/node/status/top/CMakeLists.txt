find_path(TRUSS_RAPIDJSON_INCLUDE rapidjson/rapidjson.h REQUIRED)
truss_library(top
  SOURCES
    src/json.cc
    src/noisy.cc
    src/report.cc
    src/text.cc
  PUBLIC common)
target_include_directories(truss_top SYSTEM PRIVATE ${TRUSS_RAPIDJSON_INCLUDE})
