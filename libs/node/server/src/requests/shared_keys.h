#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "truss/mvcc/requests.h"
#include "truss/server/key_sharing.h"

namespace truss::server {

/// Keeps a KeySharing up to date for each key whose record is still in use. Thread: any.
class SharedKeys {
 public:
  /// The record may outlive this object.
  std::shared_ptr<const KeySharing> observe(const std::string& key);
  /// Reports a transaction whose comparisons have failed at `revision`.
  void comparison_failed(const mvcc::TxnRequest& txn, std::int64_t revision);
  /// Reports that a snapshot has brought the store to `revision`.
  void skipped_to(std::int64_t revision);

 private:
  struct Entry {
    KeySharing sharing;
    std::size_t observers = 0;
  };
  struct Table {
    std::mutex mutex;
    std::map<std::string, Entry, std::less<>> entries;
  };

  const std::shared_ptr<Table> table_ = std::make_shared<Table>();
};

}  // namespace truss::server
