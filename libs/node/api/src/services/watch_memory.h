#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "truss/common/bytes.h"
#include "truss/mvcc/burst_budget.h"
#include "truss/mvcc/watch.h"
#include "truss/net/memory_account.h"

namespace truss::api {

/// What all watch streams of a member share. Thread: any.
class WatchBuffers {
 public:
  /// An encoding stays known while a stream holds such a pointer to it.
  using Encoding = std::shared_ptr<const SharedBytes>;

  explicit WatchBuffers(net::MemoryAccount& account);

  net::MemoryAccount& account() const { return account_; }
  const std::shared_ptr<mvcc::BurstBudget>& bursts() const { return bursts_; }
  /// Returns how many bytes of events one stream may queue, and how many one replay may read.
  std::size_t queue_bytes() const;
  /// Returns how many encoded bytes one stream may have unsent.
  std::size_t unsent_bytes() const;
  /// The number of streams that wait for their clients. A stream may outlive this object.
  using Count = std::shared_ptr<std::atomic<std::ptrdiff_t>>;
  const Count& backlogged() const { return backlogged_; }
  /// The bytes of the live events that have left their queues, and wait for a grant.
  const Count& waiting_bytes() const { return waiting_bytes_; }

  /// Returns a name that is equal for all lists of the same events, wherever they were read. It is
  /// empty if the events are too small to be worth sharing.
  static std::string name_of(const mvcc::WatchResponse& response);
  /// Returns null unless a stream holds an encoding of the events with this name.
  Encoding find(const std::string& name);
  Encoding add(std::string name, SharedBytes bytes);

 private:
  std::size_t share_of(std::size_t total) const;

  net::MemoryAccount& account_;
  const Count waiting_bytes_ = std::make_shared<std::atomic<std::ptrdiff_t>>(0);
  const std::shared_ptr<mvcc::BurstBudget> bursts_;
  const Count backlogged_ = std::make_shared<std::atomic<std::ptrdiff_t>>(0);
  std::mutex mutex_;  // guards the next two
  std::map<std::string, std::weak_ptr<const SharedBytes>> encodings_;
  std::size_t prune_at_ = 64;
};

/// The memory of one watch stream's events.
///
/// A response above the stream's allowance needs a grant. If one that was read from history gets
/// none, it is discarded, and read again after the wait. While memory is short, a stream reads
/// history only when its client has taken the previous response. A stream has one grant at a time,
/// which passes through the values of State in order.
///
/// Replays share their values, but a client that stalls holds its own encoding of them. While many
/// streams are backlogged, history is therefore read ahead only in proportion to what the client
/// has taken, with or without a limit.
///
/// Thread: any. The hub calls the functions of WatchPacer, and the stream's time slices call the
/// others.
class WatchMemory final : public mvcc::WatchPacer {
 public:
  /// Makes the stream run a time slice. It must not call this object.
  using Wake = std::function<void()>;

  /// `owner` must own this object, and destroy it only after the stream's mvcc::WatchStream.
  WatchMemory(WatchBuffers& buffers, std::size_t connection, std::weak_ptr<void> owner, Wake wake)
      : buffers_(buffers),
        connection_(connection),
        owner_(std::move(owner)),
        wake_(std::move(wake)) {}
  WatchMemory(const WatchMemory&) = delete;
  WatchMemory& operator=(const WatchMemory&) = delete;
  ~WatchMemory() override;

  WatchBuffers& buffers() const { return buffers_; }
  /// Whether `bytes` may be allocated for `response`. If not, the stream is woken later.
  bool may_encode(const mvcc::WatchResponse& response, std::size_t bytes);
  /// Reports that a response was passed to the connection, for which `bytes` were allocated.
  void on_encoded(std::size_t bytes);
  /// Reports how much the stream has sent, and how much of that is unsent. It ends the grant of a
  /// response that the client has taken.
  void update(std::uint64_t sent_bytes, std::size_t unsent_bytes, bool has_room);
  /// Whether the stream holds a grant for a response that it has not encoded.
  bool has_unused_grant() const { return state_ == State::kGranted || state_ == State::kInUse; }
  bool is_waiting() const { return state_ == State::kWaiting; }
  /// Ends such a grant, unless events have been read with it.
  void end_unused_grant();

  bool keeps_up() const override;
  std::size_t replay_window() const override;
  bool may_replay(bool has_replayed) override;
  bool accepts_replay(std::size_t bytes, std::size_t queued) override;
  void on_live(std::size_t bytes) override { buffers_.account().note(bytes); }

 private:
  enum class State : std::uint8_t { kNone, kWaiting, kGranted, kInUse, kSent };

  // These functions require `mutex_`.
  bool claim(net::Purpose purpose, std::size_t bytes);
  void end_grant();

  WatchBuffers& buffers_;
  const WatchBuffers::Count backlogged_ = buffers_.backlogged();
  const std::size_t connection_;
  const std::weak_ptr<void> owner_;
  const Wake wake_;
  std::atomic<bool> has_room_{true};
  std::atomic<std::uint64_t> taken_bytes_{0};  ///< by the client
  std::atomic<std::size_t> unsent_bytes_{0};
  bool is_backlogged_ = false;  ///< used only by time slices
  std::mutex mutex_;            // guards changes of the rest
  std::atomic<State> state_{State::kNone};
  net::MemoryAccount::Grant grant_;
  std::shared_ptr<std::atomic<bool>> gone_;  ///< cancels a waiting claim
};

}  // namespace truss::api
