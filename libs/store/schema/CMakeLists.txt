truss_library(schema
  SOURCES
    src/auth.cc
    src/buckets.cc
    src/content_check.cc
    src/history.cc
    src/key_value.cc
    src/membership.cc
    src/meta.cc
    src/readable.cc
    src/records.cc
    src/revision.cc
    src/summary.cc
  PUBLIC common cluster
  PRIVATE json bolt absl::flat_hash_map absl::flat_hash_set)
