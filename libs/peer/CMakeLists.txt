find_path(TRUSS_RAPIDJSON_INCLUDE rapidjson/rapidjson.h REQUIRED)

truss_library(peer
  SOURCES
    src/activity.cc
    src/address_check.cc
    src/bodies.cc
    src/context.cc
    src/gather.cc
    src/json.cc
    src/member_routes.cc
    src/message_stream.cc
    src/msgapp_stream.cc
    src/peer.cc
    src/pipeline.cc
    src/probe.cc
    src/prober.cc
    src/queries.cc
    src/raft_routes.cc
    src/extension_route.cc
    src/request_header.cc
    src/routes.cc
    src/snapshot_arrival.cc
    src/snapshot_chunks.cc
    src/snapshot_chunks_route.cc
    src/snapshot_delivery.cc
    src/snapshot_envelope.cc
    src/snapshot_inbox.cc
    src/snapshot_route.cc
    src/snapshot_upload.cc
    src/stream_reader.cc
    src/stream_writer.cc
    src/text.cc
    src/transport.cc
  PUBLIC common raft cluster snap net
  PRIVATE absl::flat_hash_map)
target_include_directories(truss_peer SYSTEM PRIVATE ${TRUSS_RAPIDJSON_INCLUDE})
