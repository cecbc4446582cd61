truss_library(snaptool
  SOURCES
    src/db_file.cc
    src/records.cc
    src/live_tally.cc
    src/content_walk.cc
    src/status.cc
    src/hash_kv.cc
    src/index_check.cc
    src/verify.cc
    src/restore_plan.cc
    src/restore_db.cc
    src/restore.cc
    src/endpoint.cc
    src/image_sink.cc
    src/free_pages.cc
    src/save.cc
    src/cut.cc
    src/key_source.cc
    src/diff.cc
    src/undelete.cc
    src/member_options.cc
    src/diff_members.cc
    src/deletions.cc
  PUBLIC common raft cluster bolt schema snap client tool
  PRIVATE wal proto absl::strings absl::btree absl::flat_hash_map absl::flat_hash_set)
