truss_library(archive
  SOURCES
    src/format/crypto.cc
    src/format/head.cc
    src/format/keys.cc
    src/format/object.cc
    src/format/records.cc
    src/host.cc
    src/read/catalog.cc
    src/read/drill.cc
    src/read/history.cc
    src/read/lease_book.cc
    src/read/point.cc
    src/read/read_base.cc
    src/read/recipe.cc
    src/read/replay.cc
    src/read/restore.cc
    src/read/segment_cache.cc
    src/read/verify.cc
    src/read/write_db.cc
    src/store/aws_credentials.cc
    src/store/aws_settings.cc
    src/store/curl_http.cc
    src/store/folder_store.cc
    src/store/s3_bucket.cc
    src/store/s3_store.cc
    src/store/signature.cc
    src/store/store.cc
    src/times.cc
    src/write/archiver.cc
    src/write/base.cc
    src/write/base_fetch.cc
    src/write/base_keeper.cc
    src/write/change_decoder.cc
    src/write/feed.cc
    src/write/follower.cc
    src/write/inbox.cc
    src/write/lease_follower.cc
    src/write/prune.cc
    src/write/segment_writer.cc
    src/write/source.cc
  PUBLIC common schema snaptool
  PRIVATE bolt client cluster snap tool absl::btree absl::flat_hash_map absl::flat_hash_set absl::strings absl::time
    PkgConfig::zstd PkgConfig::sodium PkgConfig::pugixml)
# libcurl is loaded when a bucket is named (src/store/curl_http.cc): only its header is needed here.
target_include_directories(truss_archive SYSTEM PRIVATE ${curl_INCLUDE_DIRS})
target_link_libraries(truss_archive PRIVATE ${CMAKE_DL_LIBS} $<TARGET_NAME_IF_EXISTS:truss_static_curl>)
