#pragma once

#include <cstdint>
#include <span>

#include "truss/recovery/inspection.h"

namespace truss::recovery {

/// One row of the recovery table, from which docs/reference/recovery-table.md is generated.
struct RecoveryCase {
  enum class Action : std::uint8_t {
    kStart,
    kRefuse,
    // After each of these actions, the directory is inspected again.
    kFinishRewrite,
    kRewriteWal,
    kRepairDatabase,
    kAcceptRollback,
  };

  const char* name;
  const char* condition;
  const char* response;
  Action action;
  bool (*applies)(const DirectoryFacts& facts, const Settings& config);
  /// The member's error message. Only rows with the action kRefuse have one.
  Error (*refusal)(const DirectoryFacts& facts, const Settings& config) = nullptr;
};

std::span<const RecoveryCase> recovery_table();

/// Returns the first row that applies. This function and the rows do no I/O.
const RecoveryCase& decide_recovery(const DirectoryFacts& facts, const Settings& config);

}  // namespace truss::recovery
