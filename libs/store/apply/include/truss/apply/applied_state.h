#pragma once

#include <memory>
#include <vector>

#include "truss/apply/alarms.h"
#include "truss/apply/auth_records.h"
#include "truss/apply/quota.h"
#include "truss/auth/store.h"
#include "truss/lease/lessor.h"
#include "truss/mvcc/store.h"

namespace truss::apply {

/// The state that raft entries change, for a running member or for an offline tool.
struct AppliedState {
  struct Options {
    auth::StoreOptions users{};
    lease::LessorOptions leases{};
    mvcc::StoreOptions keys{};
    std::int64_t quota_bytes = -1;               ///< see Quota
    std::vector<std::int64_t> assumed_leases{};  ///< lease IDs that load() grants if missing
  };
  /// Loads everything from `backend`, which the caller has opened. `background` runs compactions
  /// and watches. Errors: kCorruption; I/O. Thread: one, before the first entry is applied.
  Result<> load(Executor& background, Clock& clock, auth::TokenProvider& tokens, Logger& logger,
                const Options& options);
  /// Releases the database without a commit. The executors must have stopped.
  void release();

  std::unique_ptr<mvcc::Backend> backend;
  std::unique_ptr<AuthRecords> auth_records;
  std::unique_ptr<auth::AuthStore> users;
  std::unique_ptr<lease::Lessor> lessor;
  std::unique_ptr<mvcc::Store> store;
  Alarms alarms;
  std::unique_ptr<Quota> quota;
};

}  // namespace truss::apply
