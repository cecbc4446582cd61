#pragma once

#include <map>
#include <set>
#include <string>

#include "truss/tool/report.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/operation.h"

namespace truss::waltool {

/// Sums the writes that WAL entries request, in both branches of a transaction. Thread: one.
class WriteTotals {
 public:
  /// `by` is `prefix`, `key`, `operation` or `user`.
  explicit WriteTotals(std::string by) : by_(std::move(by)) {}
  void add(const LogEntry& entry, const Operation& operation);
  /// Returns the `limit` groups with the most bytes.
  tool::Table table(std::size_t limit) const;

 private:
  struct Total {
    std::uint64_t writes = 0;
    std::uint64_t bytes = 0;
    std::set<std::string> users{};
  };
  std::string by_;
  std::map<std::string, Total> totals_;
};

}  // namespace truss::waltool
