truss_library(mvcc
  SOURCES
    src/backend/backend.cc
    src/backend/backend_commit.cc
    src/backend/backend_defrag.cc
    src/backend/backend_read.cc
    src/backend/backend_replace.cc
    src/backend/read_view.cc
    src/backend/scrubber.cc
    src/backend/snapshot_transfers.cc
    src/errors.cc
    src/index/generation_log.cc
    src/index/key_entry.cc
    src/index/key_index.cc
    src/index/index_builder.cc
    src/index/key_tree.cc
    src/index/key_tree_searches.cc
    src/index/received_index.cc
    src/kv.cc
    src/request_codec.cc
    src/store/compaction.cc
    src/store/hash_kv.cc
    src/store/range.cc
    src/store/restore.cc
    src/store/slots.cc
    src/store/store.cc
    src/store/txn.cc
    src/store/txn_check.cc
    src/store/txn_flatten.cc
    src/store/write_txn.cc
    src/watch/coalesced_watch.cc
    src/watch/watch_hub.cc
    src/watch/watch_publish.cc
    src/watch/watch_queue.cc
    src/watch/watch_replay.cc
    src/watch/watch_stream.cc
    src/index/key_tree_ranges.cc
    src/store/compare.cc
    src/store/cost.cc
    src/store/range_reader.cc
    src/store/response_reads.cc
    src/watch/watch_group.cc
    src/watch/watch_catch_up.cc
    src/watch/event_selection.cc
    src/checkpoint/catalog.cc
    src/checkpoint/checkpoint_load.cc
    src/checkpoint/checkpoint_writer.cc
    src/checkpoint/segment.cc
    src/io_budget.cc
    src/backend/backend_rewrite.cc
    src/backend/database_copy.cc
    src/store/compaction_scan.cc
    src/store/history_sizes.cc
    src/index/creation_orders.cc
    src/index/recent_counts.cc
    src/watch/change_search.cc
  PUBLIC common cluster bolt schema
  PRIVATE absl::btree absl::flat_hash_map absl::inlined_vector)

# Leases stand on top of the store.
truss_library(lease
  SOURCES
    lease/lease_queue.cc
    lease/lessor.cc
  PUBLIC mvcc
  PRIVATE absl::btree absl::flat_hash_map)
