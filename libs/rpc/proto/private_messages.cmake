# truss_private_messages(OUT LIBRARY [STRINGS_AS_BYTES] MESSAGES NAME...): generates a library's private copy of some messages of the
# client API, as truss/LIBRARY/messages.pb.h in the package truss.LIBRARY.pb, and lists the C++ files in OUT.
# The copy registers no descriptors, so an application can link its own etcd messages too.
# STRINGS_AS_BYTES turns off protobuf's check for valid UTF-8, which etcd does not make.
function(truss_private_messages out library)
  cmake_parse_arguments(ARG "STRINGS_AS_BYTES" "" "MESSAGES" ${ARGN})
  set(definitions "")
  foreach(name auth kv rpc)
    set(path ${PROJECT_SOURCE_DIR}/libs/rpc/proto/truss/proto/${name}.proto)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${path})
    file(READ ${path} text)
    string(REGEX REPLACE "(auth|mvcc)pb\\." "" text "${text}")
    string(APPEND definitions "${text}")
  endforeach()

  set(copy "syntax = \"proto3\";\npackage truss.${library}.pb;\noption optimize_for = LITE_RUNTIME;\n")
  foreach(name IN LISTS ARG_MESSAGES)
    if(NOT definitions MATCHES "\nmessage ${name} {(}|[^\n]*(\n+ [^\n]*)*\n})")
      message(FATAL_ERROR "truss: libs/rpc/proto does not define the message ${name}")
    endif()
    string(APPEND copy "${CMAKE_MATCH_0}\n")
  endforeach()
  if(ARG_STRINGS_AS_BYTES)
    string(REPLACE " string " " bytes " copy "${copy}")
  endif()

  set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
  set(stem ${generated}/truss/${library}/messages)
  set(${out} ${stem}.pb.cc ${stem}.pb.h PARENT_SCOPE)
  file(CONFIGURE OUTPUT ${stem}.proto CONTENT "@copy@" @ONLY)
  add_custom_command(OUTPUT ${stem}.pb.cc ${stem}.pb.h
    COMMAND protobuf::protoc --proto_path=${generated} --cpp_out=${generated} ${stem}.proto
    DEPENDS ${stem}.proto protobuf::protoc
    COMMENT "protoc: truss/${library}")
  set_source_files_properties(${stem}.pb.cc PROPERTIES
    COMPILE_OPTIONS "-w;-fno-sanitize=undefined" SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
endfunction()
