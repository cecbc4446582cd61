truss_library(bolttool
  SOURCES
    src/image.cc
    src/intact_pairs.cc
    src/auth_records.cc
    src/etcd.cc
    src/buckets.cc
    src/census.cc
    src/summary.cc
    src/page_place.cc
    src/shown_page.cc
    src/replace.cc
    src/compact.cc
    src/surgery.cc
    src/loose_leaf.cc
    src/orphans.cc
    src/untrusted_pages.cc
    src/tree_marks.cc
    src/top_level.cc
    src/gap_proofs.cc
    src/salvage.cc
    src/salvage_gaps.cc
    src/typed_names.cc
    src/move_bucket.cc
    src/svg.cc
    src/growth.cc
    src/bench.cc
    src/space_usage.cc
    src/page_map.cc
    src/salvage_history.cc
    src/edited_copy.cc
    src/key_search.cc
  PUBLIC display measure bolt tool common waltool
  PRIVATE snap schema absl::flat_hash_map absl::flat_hash_set)
# Their local names, such as kFree, would clash with those of other files.
set_source_files_properties(src/page_map.cc src/space_usage.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
