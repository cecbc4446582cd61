find_path(TRUSS_RAPIDJSON_INCLUDE rapidjson/rapidjson.h REQUIRED)
truss_library(json SOURCES src/json.cc PUBLIC common PRIVATE absl::strings)
target_include_directories(truss_json SYSTEM PRIVATE ${TRUSS_RAPIDJSON_INCLUDE})
