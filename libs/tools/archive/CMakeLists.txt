include(${PROJECT_SOURCE_DIR}/libs/rpc/proto/private_messages.cmake)
truss_private_messages(archive_messages archive STRINGS_AS_BYTES
  MESSAGES ResponseHeader RangeRequest HashKVResponse LeaseStatus LeaseLeasesResponse LeaseTimeToLiveRequest LeaseTimeToLiveResponse
    AuthStatusResponse AuthUserListResponse AuthUserGetRequest AuthUserGetResponse AuthRoleListResponse AuthRoleGetRequest
    AuthRoleGetResponse Permission)

truss_library(archive
  SOURCES
    src/format/crypto.cc
    src/format/fingerprint.cc
    src/format/object_header.cc
    src/format/keys.cc
    src/format/object.cc
    src/format/records.cc
    src/host.cc
    src/read/catalog.cc
    src/read/drill.cc
    src/read/history.cc
    src/read/lease_table.cc
    src/read/locate.cc
    src/read/next_access.cc
    src/read/read_base_backup.cc
    src/read/replay.cc
    src/read/restore.cc
    src/read/restore_plan.cc
    src/read/segment_cache.cc
    src/read/verify.cc
    src/read/write_db.cc
    src/store/address.cc
    src/store/amazon_hosts.cc
    src/store/aws_credentials.cc
    src/store/aws_file.cc
    src/store/aws_settings.cc
    src/store/curl_http.cc
    src/store/directory_store.cc
    src/store/s3_bucket.cc
    src/store/s3_config.cc
    src/store/s3_response.cc
    src/store/s3_store.cc
    src/store/signature.cc
    src/store/store.cc
    src/times.cc
    src/write/state_checkpoint.cc
    src/write/appender.cc
    src/write/archive_end.cc
    src/write/archiver.cc
    src/write/base_backup.cc
    src/write/base_backup_fetch.cc
    src/write/base_backup_uploader.cc
    src/write/change_decoder.cc
    src/write/connection.cc
    src/write/continuity.cc
    src/write/feed.cc
    src/write/follower.cc
    src/write/inbox.cc
    src/write/lease_follower.cc
    src/write/lineage.cc
    src/write/monitor.cc
    src/write/proof.cc
    src/write/pruner.cc
    src/write/retention.cc
    src/write/segment_writer.cc
    src/write/sentinel.cc
    src/write/snapshot.cc
    src/write/source.cc
    src/write/standby.cc
    src/write/succession.cc
    ${archive_messages}
  PUBLIC common schema snaptool
  PRIVATE json bolt client cluster snap tool absl::btree absl::flat_hash_map absl::flat_hash_set absl::strings absl::time
    PkgConfig::nettle PkgConfig::zstd PkgConfig::sodium PkgConfig::pugixml protobuf::libprotobuf)
target_include_directories(truss_archive SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/generated)
# src/store/curl_http.cc loads libcurl at run time, so the build needs only its header.
target_include_directories(truss_archive SYSTEM PRIVATE ${curl_INCLUDE_DIRS})
target_link_libraries(truss_archive PRIVATE ${CMAKE_DL_LIBS} $<TARGET_NAME_IF_EXISTS:truss_static_curl>)
