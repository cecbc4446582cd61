#pragma once

#include <memory>
#include <string>
#include <utility>

#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/mvcc/backend.h"
#include "truss/wal/sync_record.h"

namespace truss::server {

/// Delays a database commit until the WAL covers it, and until the WAL's sync record is on disk.
/// After a power failure, the record then describes at least the entries that the database has
/// applied. The sync runs on the backend executor, so no request waits for it.
///
/// Errors are ignored, as for all writes of the record, because an outdated record is still true.
class CommitGate final : public mvcc::WalGate {
 public:
  CommitGate(mvcc::WalGate& wal, Executor& backend_executor, FileSystem& files, std::string wal_dir)
      : wal_(wal), executor_(backend_executor), files_(files), dir_(std::move(wal_dir)) {}

  void when_synced(std::uint64_t index, Task done) override {
    wal_.when_synced(index, [this, commit = std::move(done)]() mutable {
      executor_.post([this, next = std::move(commit)]() mutable {
        sync_record();
        next();
      });
    });
  }

 private:
  void sync_record() {
    if (!record_) {
      record_ = files_.open(join_path(dir_, wal::kSyncRecordName), {}).value_or(nullptr);
      if (!record_) return;
      (void)files_.sync_dir(dir_);
    }
    (void)record_->sync_data();
  }

  mvcc::WalGate& wal_;
  Executor& executor_;
  FileSystem& files_;
  const std::string dir_;
  std::unique_ptr<File> record_;
};

}  // namespace truss::server
