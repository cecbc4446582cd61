# Generates the client's private copy of the messages that it uses, and lists the C++ files in `client_messages`.
# The copy has its own package and file name and registers no descriptors, so an application can link its own etcd messages too.
set(messages KeyValue Event ResponseHeader RequestOp ResponseOp Compare Member DowngradeInfo
  WatchCreateRequest WatchCancelRequest WatchProgressRequest)
foreach(call Range Put DeleteRange Txn Compaction Watch LeaseGrant LeaseRevoke LeaseKeepAlive
    MemberAdd MemberRemove MemberList MemberPromote Status HashKV Defragment Authenticate)
  list(APPEND messages ${call}Request ${call}Response)
endforeach()

set(definitions "")
foreach(name kv rpc)
  set(path ${PROJECT_SOURCE_DIR}/libs/rpc/proto/truss/proto/${name}.proto)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${path})
  file(READ ${path} text)
  string(REPLACE "mvccpb." "" text "${text}")
  string(APPEND definitions "${text}")
endforeach()

set(copy "syntax = \"proto3\";\npackage truss.client.pb;\noption optimize_for = LITE_RUNTIME;\n")
foreach(name IN LISTS messages)
  if(NOT definitions MATCHES "\nmessage ${name} {(}|[^\n]*(\n+ [^\n]*)*\n})")
    message(FATAL_ERROR "truss: libs/rpc/proto does not define the message ${name}")
  endif()
  string(APPEND copy "${CMAKE_MATCH_0}\n")
endforeach()

set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
set(stem ${generated}/truss/client/messages)
set(client_messages ${stem}.pb.cc ${stem}.pb.h)
file(CONFIGURE OUTPUT ${stem}.proto CONTENT "@copy@" @ONLY)
add_custom_command(OUTPUT ${client_messages}
  COMMAND protobuf::protoc --proto_path=${generated} --cpp_out=${generated} ${stem}.proto
  DEPENDS ${stem}.proto protobuf::protoc
  COMMENT "protoc: truss/client")
set_source_files_properties(${stem}.pb.cc PROPERTIES
  COMPILE_OPTIONS "-w;-fno-sanitize=undefined" SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
