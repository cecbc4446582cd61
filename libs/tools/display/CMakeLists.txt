truss_library(display
  SOURCES
    src/node.cc
    src/protobuf_log.cc
    src/proto_decoder.cc
    src/cbor.cc
    src/kubernetes.cc
    src/field_changes.cc
    src/value_display.cc
    src/display_options.cc
    src/previous_values.cc
    src/transaction.cc
  PUBLIC common tool
  PRIVATE json mvcc protobuf::libprotobuf PkgConfig::isal)
target_link_libraries(truss_display PRIVATE $<TARGET_NAME_IF_EXISTS:absl::log_globals>)
