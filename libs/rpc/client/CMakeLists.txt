include(messages.cmake)

truss_library(client
  SOURCES src/client.cc src/election.cc src/endpoint.cc src/error_kind.cc src/identity.cc src/lease.cc src/lease_keeper.cc
          src/link.cc src/lock.cc src/loop.cc src/monitor.cc src/retry_policy.cc src/router.cc src/snapshot.cc src/txn.cc
          src/watch.cc src/watcher.cc src/endpoint_list.cc src/watch_channels.cc ${client_messages}
  PUBLIC common net)
target_include_directories(truss_client SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/generated)
target_link_libraries(truss_client PRIVATE $<BUILD_INTERFACE:protobuf::libprotobuf>)
