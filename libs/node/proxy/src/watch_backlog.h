#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include "truss/common/bytes.h"
#include "truss/mvcc/burst_budget.h"

namespace truss::proxy {

/// The watch responses that wait because one client reads slowly.
///
/// A watch that finds the backlog full must be created again later, which fails after a compaction
/// or with an expired token. The backlog therefore holds as many live responses as etcd's proxy
/// does.
///
/// Lives on: the proxy's thread.
class WatchBacklog {
 public:
  /// The limit for all clients together.
  static constexpr std::size_t kBudgetBytes = 512u << 20;
  static constexpr std::size_t kMaxLiveBytes = kBudgetBytes / 2;
  static constexpr std::size_t kMaxLiveResponses = 1024;
  /// The limit for history, which the member sends as fast as it can.
  static constexpr std::size_t kMaxHistoryBytes = 32u << 20;

  struct Response {
    SharedBytes bytes;
    std::optional<std::int64_t> watch_id = std::nullopt;  ///< replaces the ID in `bytes`
  };

  explicit WatchBacklog(std::shared_ptr<mvcc::BurstBudget> budget) : budget_(std::move(budget)) {}
  WatchBacklog(const WatchBacklog&) = delete;
  WatchBacklog& operator=(const WatchBacklog&) = delete;
  ~WatchBacklog() { clear(); }

  /// Accepts the response even if there is no room. Its upstream watch must then pause.
  void push(Response response);
  /// Removes the oldest response. The backlog must not be empty.
  Response pop();
  void clear();
  bool empty() const { return entries_.empty(); }
  /// Whether a live watch, or one that receives history, may continue.
  bool has_room(bool is_live) const;
  /// Whether paused watches should resume. Other watches may keep the backlog from becoming empty.
  bool is_short() const {
    return over_budget_ == 0 && bytes_ < kMaxHistoryBytes / 4 &&
           entries_.size() < kMaxLiveResponses;
  }

 private:
  struct Entry {
    Response response;
    bool in_budget = false;
  };

  const std::shared_ptr<mvcc::BurstBudget> budget_;
  std::deque<Entry> entries_;
  std::size_t bytes_ = 0;
  std::size_t over_budget_ = 0;  ///< entries that did not fit into the shared budget
};

}  // namespace truss::proxy
