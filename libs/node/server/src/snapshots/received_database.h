#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "truss/mvcc/received_index.h"
#include "truss/snap/db_receiver.h"

namespace truss::server {

/// What was noted of the database received last, until it is taken over or turned away. Thread:
/// any.
class ReceivedDatabase : public std::enable_shared_from_this<ReceivedDatabase> {
 public:
  /// The notes of a database may use `most_bytes`. See mvcc::ReceivedIndex for `has_room`.
  ReceivedDatabase(std::size_t most_bytes, mvcc::ReceivedIndex::HasRoom has_room)
      : most_bytes_(most_bytes), has_room_(std::move(has_room)) {}

  /// Notes one that is going to come in.
  std::shared_ptr<snap::DbWatcher> watch();
  /// Of the file at `path`; empty if nothing is known. Once.
  std::shared_ptr<mvcc::ReceivedIndex> take(const std::string& path) {
    const std::lock_guard lock(mutex_);
    return path == path_ && noted_ ? std::move(noted_) : make_index();
  }
  void keep(const std::string& path, std::shared_ptr<mvcc::ReceivedIndex> noted) {
    const std::lock_guard lock(mutex_);
    path_ = path;
    noted_ = std::move(noted);
  }

 private:
  std::shared_ptr<mvcc::ReceivedIndex> make_index() const {
    return std::make_shared<mvcc::ReceivedIndex>(most_bytes_, has_room_);
  }

  const std::size_t most_bytes_;
  const mvcc::ReceivedIndex::HasRoom has_room_;
  std::mutex mutex_;  // guards all below
  std::string path_;
  std::shared_ptr<mvcc::ReceivedIndex> noted_;
};

}  // namespace truss::server
