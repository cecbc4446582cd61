# The product implements these schemas by hand, so only the tests compile their generated code.
set(names raft wal snap extensions)
set(root ${PROJECT_SOURCE_DIR}/libs/rpc/proto)
list(TRANSFORM names REPLACE "^.+$" "${root}/truss/proto/\\0.proto" OUTPUT_VARIABLE schemas)
list(TRANSFORM names REPLACE "^.+$" "${CMAKE_CURRENT_BINARY_DIR}/truss/proto/\\0.pb.cc" OUTPUT_VARIABLE sources)
list(TRANSFORM sources REPLACE "cc$" "h" OUTPUT_VARIABLE headers)
add_custom_command(OUTPUT ${sources} ${headers}
  COMMAND protobuf::protoc --proto_path=${root} --cpp_out=lite:${CMAKE_CURRENT_BINARY_DIR} ${schemas}
  DEPENDS ${schemas} protobuf::protoc
  COMMENT "protoc: the schemas of the handwritten codecs")
set_source_files_properties(${sources} PROPERTIES COMPILE_OPTIONS -w SKIP_UNITY_BUILD_INCLUSION ON)
include_directories(SYSTEM ${CMAKE_CURRENT_BINARY_DIR})

truss_test(wire_schemas
  SOURCES schema_test.cc ${sources}
  LINK extensions raft wal snap common_testing protobuf::libprotobuf)

# This benchmark supplies the measurement in docs/decisions/0002-dependencies.md.
find_package(benchmark QUIET)
if(benchmark_FOUND)
  truss_command(codec_bench SOURCES codec_bench.cc ${CMAKE_CURRENT_BINARY_DIR}/truss/proto/raft.pb.cc
    LINK raft benchmark::benchmark protobuf::libprotobuf)
  target_link_libraries(codec_bench PRIVATE ${JEMALLOC_LIBRARY})
endif()
