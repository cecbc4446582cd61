truss_test(server
  SOURCES
    alarm_test.cc
    auth_test.cc
    cluster_test.cc
    corruption_test.cc
    data_dir_test.cc
    database_repair_test.cc
    divergence_test.cc
    explainer_test.cc
    failing_disk_test.cc
    failover_test.cc
    force_new_cluster_test.cc
    gathering_test.cc
    handover_test.cc
    identity_test.cc
    inbox_test.cc
    join_test.cc
    lease_forward_test.cc
    lease_stall_test.cc
    lost_commit_test.cc
    lost_data_test.cc
    newcomer_test.cc
    online_repair_test.cc
    outdated_acks_test.cc
    peer_url_check_test.cc
    purger_test.cc
    reconfiguration_test.cc
    repair_sources_test.cc
    background_test.cc
    server_test.cc
    serving_test.cc
    slow_member_test.cc
    snapshot_test.cc
    disk_admission_test.cc
    version_test.cc
    voting_test.cc
    wal_repair_test.cc
    planned_stop_test.cc
    proposal_queue_test.cc
    raft_policy_test.cc
    read_quorum_test.cc
    no_snap_files_test.cc
    commit_timing_test.cc
    lone_wal_repair_test.cc
    sole_voter_test.cc
    batching_test.cc
    throttle_test.cc
    health_policy_test.cc
    admission_test.cc
    write_admission_test.cc
    lost_data_machine_test.cc
    unwritten_data_test.cc
    leader_log_test.cc
    membership_log_test.cc
    quota_compaction_test.cc
  LINK server_fixtures server wal snap schema bolt mvcc lease common_testing test_support absl::flat_hash_map)
target_include_directories(tests-server PRIVATE ${CMAKE_SOURCE_DIR}/libs/node/server/src)

truss_test(server_threads
  SOURCES threads_test.cc
  LINK server common_testing test_support
  LABELS threads)

truss_test(server_recovery
  SOURCES recovery_agreement_test.cc recovery_table_test.cc
  LINK server_fixtures server walctl_commands wal snap schema bolt mvcc lease common_testing test_support absl::flat_hash_map)
target_include_directories(tests-server_recovery PRIVATE ${CMAKE_SOURCE_DIR}/libs/node/server/src)
