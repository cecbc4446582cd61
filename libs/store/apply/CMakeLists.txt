truss_library(apply
  SOURCES
    src/alarms.cc
    src/applied_state.cc
    src/applier.cc
    src/applier_auth.cc
    src/database_membership.cc
    src/db_summary.cc
    src/level.cc
    src/log_request.cc
    src/membership.cc
    src/membership_applier.cc
    src/offline_applier.cc
    src/permissions.cc
    src/proposal.cc
    src/v2_keys.cc
  PUBLIC common raft cluster schema snap wal mvcc lease auth
  PRIVATE bolt absl::inlined_vector)
