truss_test(server
  SOURCES
    apply/alarm_test.cc
    apply/auth_test.cc
    consensus/loop/cluster_test.cc
    divergence/corruption_test.cc
    start/data_dir_test.cc
    repair/database_repair_test.cc
    divergence/divergence_test.cc
    divergence/isolation_test.cc
    divergence/majority_test.cc
    consensus/replication/explainer_test.cc
    repair/failing_disk_test.cc
    consensus/failover/failover_test.cc
    start/force_new_cluster_test.cc
    consensus/proposals/gathering_test.cc
    consensus/failover/handover_test.cc
    start/identity_test.cc
    consensus/context/inbox_test.cc
    start/join_test.cc
    serve/lease_forward_test.cc
    upkeep/lease_stall_test.cc
    consensus/lost_data/lost_data_test.cc
    members/newcomer_test.cc
    repair/online_repair_test.cc
    consensus/replication/outdated_acks_test.cc
    upkeep/peer_url_check_test.cc
    upkeep/purger_test.cc
    members/reconfiguration_test.cc
    repair/repair_sources_test.cc
    upkeep/background_test.cc
    server_test.cc
    upkeep/serving_test.cc
    consensus/failover/slow_member_test.cc
    snapshots/snapshot_test.cc
    consensus/proposals/disk_admission_test.cc
    upkeep/version_test.cc
    consensus/loop/voting_test.cc
    repair/wal_repair_test.cc
    consensus/failover/planned_stop_test.cc
    consensus/proposals/proposal_queue_test.cc
    consensus/loop/raft_policy_test.cc
    consensus/reads/read_quorum_test.cc
    snapshots/no_snap_files_test.cc
    consensus/replication/commit_timing_test.cc
    repair/lone_wal_repair_test.cc
    consensus/lost_data/sole_voter_test.cc
    consensus/context/batching_test.cc
    consensus/replication/throttle_test.cc
    health/health_policy_test.cc
    admission/admission_test.cc
    admission/write_admission_test.cc
    consensus/lost_data/lost_data_machine_test.cc
    admission/unwritten_data_test.cc
    consensus/logging/leader_log_test.cc
    logging/membership_log_test.cc
    space/quota_compaction_test.cc
    stop_test.cc
  LINK server_fixtures server wal snap schema bolt mvcc lease common_testing test_support absl::flat_hash_map)
target_include_directories(tests-server PRIVATE ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_SOURCE_DIR}/libs/node/server/src)

truss_test(server_histories
  SOURCES
    consensus/lost_data/commit_check_test.cc
    consensus/lost_data/lost_commit_machine_test.cc
    consensus/lost_data/lost_commit_test.cc
    consensus/lost_data/stale_member_test.cc
    repair/history_comparison_test.cc
    repair/lost_commit_repair_test.cc
  LINK server_fixtures server wal snap schema bolt mvcc lease common_testing test_support absl::flat_hash_map)
target_include_directories(tests-server_histories PRIVATE ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_SOURCE_DIR}/libs/node/server/src)

truss_test(server_threads
  SOURCES threads_test.cc
  LINK server common_testing test_support
  LABELS threads)

truss_test(server_recovery
  SOURCES repair/recovery_agreement_test.cc repair/recovery_table_test.cc
  LINK server_fixtures server walctl_commands wal snap schema bolt mvcc lease common_testing test_support absl::flat_hash_map)
target_include_directories(tests-server_recovery PRIVATE ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_SOURCE_DIR}/libs/node/server/src)
