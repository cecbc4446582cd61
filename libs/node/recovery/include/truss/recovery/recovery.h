#pragma once

#include "truss/recovery/inspection.h"

namespace truss::recovery {

/// Makes an existing data directory usable. It inspects the directory, looks up the recovery table,
/// carries out one action, and begins again. Each action is atomic and all decisions come from the
/// files, so a start after a crash continues where the crash has stopped.
/// Thread: the one that starts the server.
class Recovery {
 public:
  /// Where a start has failed: in opening the files, or in loading the database's records.
  enum class Stage : std::uint8_t { kOpening, kLoading };

  /// All references are borrowed. `helper` takes part in reading a large WAL.
  Recovery(const Settings& config, const Services& env, Executor& helper, ExtensionDesk& desk,
           RecoveryProgress progress = {})
      : config_(config), env_(env), helper_(helper), desk_(desk), progress_(std::move(progress)) {}

  /// Returns how to open the directory. It may wait for peers.
  /// Errors: one line that says why the member refuses to start, and what to do; I/O.
  Result<Verdict> run();

  /// Reports that a start has failed. Returns whether the failure is a new fact about a directory
  /// that run() has called usable, in which case the caller should close it and call run() again.
  bool learn_from(const Error& error, Stage stage);

  // The actions of the table. Only its interpreter, which run() starts, calls them.
  void enter(const Row& row);
  Result<> start(const Inspection& found);
  Result<> finish_rewrite(Inspection& found);
  void accept_rollback(Inspection& found);
  Result<> rewrite_wal(Inspection& found);
  Result<> rebuild_database(Inspection& found);

 private:
  void inspect_again(Inspection& found);
  Result<> check_start_after_repair(const Inspection& found);
  Result<> remove_stale_record(const Inspection& found);
  void warn_of_copy(const WalRepair& repair);

  const Settings& config_;
  const Services env_;
  Executor& helper_;
  ExtensionDesk& desk_;
  RecoveryProgress progress_;
  bool found_usable_ = false;
};

}  // namespace truss::recovery
