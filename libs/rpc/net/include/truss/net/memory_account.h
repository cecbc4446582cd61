#pragma once

#include <cstdint>
// Debian 12's Abseil needs <cstdint>, but does not include it.
#include <absl/container/flat_hash_map.h>
#include <absl/functional/any_invocable.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/common/executor.h"
#include "truss/net/memory_policy.h"

namespace truss::net {

/// Keeps a server within its memory limit. The account measures the memory of the process, and
/// knows what each client holds of it. memory_policy.h has the rules.
///
/// Clients use memory in three ways:
/// - A Charge is memory that a client holds open, such as streams and watches. Waiting does not
///   free it, so its growth can be rejected.
/// - A Grant is memory for one large request, response or batch of events. It may have to wait.
/// - Smaller buffers need no permission. They are reported with note(), and bounded by allowance().
///
/// If waiting frees nothing, the account drops the largest backlogs of clients that do not
/// read. Create it with std::make_shared. Thread: any.
class MemoryAccount : public std::enable_shared_from_this<MemoryAccount> {
 public:
  /// Calls end soon, so they are counted apart. Leaked watches then never block a unary call, and
  /// a burst of calls never blocks a watch.
  enum class Kind : std::uint8_t { kConnections, kStreams, kWatches, kCalls };

  struct Dependencies {
    std::uint64_t limit;  ///< in bytes; 0 turns the account off
    /// Returns the bytes above which clients are rejected, or 0 if they never are. If the function
    /// is empty, that is `limit`.
    std::function<std::uint64_t()> hard_limit;
    std::function<std::uint64_t()> used;     ///< measures the memory of the process
    std::function<std::uint64_t()> buffers;  ///< returns the part that holds messages in flight
    Clock& clock;
    Executor& executor;  ///< resumes the waiting claims
    /// Receives the new limit after the container was resized. It must not call the account.
    std::function<void(std::uint64_t)> on_resize = {};
    /// Reports a client that holds too much. `what` is a plural such as `watches`.
    std::function<void(std::string_view what, std::string_view address, std::uint64_t bytes)>
        on_reject = {};
    /// Whether clients resume an interrupted stream of this gRPC method or HTTP path without loss.
    std::function<bool(std::string_view path)> is_resumable = {};
    /// Whether the hard limit also covers the kernel's memory for the process, as a cgroup's does.
    bool counts_kernel_memory = false;
    /// Measures the socket buffers. It is empty unless the container's limit covers them.
    std::function<std::uint64_t()> sockets = {};
    /// The bytes by which the container's limit exceeds the hard limit. Sockets use them first.
    std::uint64_t beyond_limit = 0;
  };

  /// What one object of a client holds. It is released on destruction. Thread: one at a time.
  class Charge {
   public:
    /// With a null `account`, the charge accepts everything. `address` is the client's, with its
    /// port. Sizes are rounded down to `step_bytes`, which must be a power of two. Less than one
    /// step is therefore always accepted, and changes within a step take no lock.
    Charge(const std::shared_ptr<MemoryAccount>& account, Kind kind, std::string_view address,
           std::size_t step_bytes = 4 << 10);
    ~Charge() { shrink_to(0); }
    Charge(const Charge&) = delete;
    Charge& operator=(const Charge&) = delete;

    /// Raises the charge to `bytes`, unless it holds that much already. Returns false, and changes
    /// nothing, if the client holds too much. The caller must then reject the client.
    [[nodiscard]] bool grow_to(std::size_t bytes) {
      return (bytes & mask_) <= held_ || account_->grow(*this, bytes & mask_, true);
    }
    /// Like grow_to(), but a failure does not count as a rejection.
    [[nodiscard]] bool try_grow_to(std::size_t bytes) {
      return (bytes & mask_) <= held_ || account_->grow(*this, bytes & mask_, false);
    }
    /// Lowers the charge to `bytes`, unless it holds less already. A little more stays charged, so
    /// a client that replaces some of its watches or streams is never rejected.
    void shrink_to(std::size_t bytes) {
      const std::size_t kept = (bytes + bytes / 16) & mask_;
      if (kept < held_) account_->shrink(*this, kept);
    }
    /// States how many bytes of an unfinished request are still to come, as of the next change of
    /// the charge. They are not charged, but count when holders are compared.
    void announce(std::size_t bytes) { announced_ = bytes; }
    /// Returns the error for a client that grow_to() has rejected. Its code is kResourceExhausted.
    Error rejection() const;

   private:
    friend class MemoryAccount;

    const std::shared_ptr<MemoryAccount> account_;  ///< null if there is no limit
    const Kind kind_;
    const std::string address_;
    const std::size_t mask_;  ///< 0 if `account_` is null
    std::size_t held_ = 0;
    std::size_t announced_ = 0;
    std::size_t recorded_announcement_ = 0;
  };

  /// A request for a Grant.
  struct Claim {
    Purpose purpose = Purpose::kRead;
    std::size_t bytes = 0;
    std::size_t connection = 0;  ///< see connection_of()
    /// Becomes true when the client has left, and is destroyed with its call. It may be null.
    std::shared_ptr<const std::atomic<bool>> gone = nullptr;
    MonoTime deadline = MonoTime::max();
    bool may_pass = true;  ///< see MemoryDemand
  };

  /// Permission to allocate. The bytes count as used until allocated() is called, and as held by
  /// the client until the grant ends. Thread: one at a time.
  class Grant {
   public:
    Grant() = default;
    Grant(Grant&&) noexcept = default;
    Grant& operator=(Grant&& other) noexcept;
    ~Grant();

    std::size_t bytes() const { return share_.bytes; }
    /// Reports that `bytes` have been allocated, instead of the granted amount.
    void allocated(std::size_t bytes);
    /// Ends the grant when `call` is destroyed or gets another grant, or now if `call` is null.
    void keep_for(const std::shared_ptr<const void>& call) &&;

   private:
    friend class MemoryAccount;
    struct Share {
      std::size_t bytes = 0;
      std::size_t connection = 0;
      std::uint64_t* total = nullptr;  ///< the field of Queue::granted that counts it
      bool is_allocated = false;
    };

    std::shared_ptr<MemoryAccount> account_;  ///< null if nothing is granted
    Share share_;
  };

  using Resume = absl::AnyInvocable<void(Result<Grant>)>;
  using BacklogSink = std::function<void(std::vector<Backlog>)>;
  /// Passes some backlogs to the sink, on any thread, and then destroys the sink.
  using BacklogSource = std::function<void(BacklogSink)>;

  struct Counts {
    std::uint64_t waiting = 0;   ///< claims that are waiting now
    std::uint64_t delayed = 0;   ///< claims that have had to wait
    std::uint64_t rejected = 0;  ///< claims, charges and dropped backlogs
  };

  explicit MemoryAccount(Dependencies dependencies);

  static std::size_t connection_of(std::string_view address) {
    return std::hash<std::string_view>()(address);
  }

  // These functions never block. They use the last sample, which note() keeps recent.
  bool is_set() const { return p_.limit != 0; }
  std::uint64_t limit() const { return limit_.load(std::memory_order_relaxed); }
  std::uint64_t used() const { return used_.load(std::memory_order_relaxed); }
  MemoryThresholds thresholds() const {
    return {limit(), hard_limit_.load(std::memory_order_relaxed)};
  }
  bool is_short() const { return is_set() && used() > thresholds().half; }
  bool is_full() const { return is_set() && used() > thresholds().full; }
  /// See stream_allowance(). It is unbounded if there is no limit.
  std::size_t allowance() const { return allowance_.load(std::memory_order_relaxed); }
  /// See must_delay_input().
  bool delays_input() const { return delays_input_.load(std::memory_order_relaxed); }
  bool counts_sockets() const { return p_.sockets != nullptr; }
  /// See receive_buffer_pool().
  std::uint64_t receive_buffer_bytes() const {
    return receive_buffer_pool(thresholds(), p_.beyond_limit);
  }
  bool is_resumable(std::string_view path) const {
    return p_.is_resumable && p_.is_resumable(path);
  }

  /// Reports that about `bytes` were allocated without a grant. It usually takes no lock.
  void note(std::size_t bytes);
  /// Returns nullopt if the caller must free what it can, and then call wait().
  std::optional<Grant> try_claim(const Claim& claim);
  /// Calls `resume` once on the executor: with a grant, when the client has left (kCanceled), or
  /// when the claim cannot fit (kResourceExhausted). The claims of streams never fail that way.
  void wait(Claim claim, Resume resume);

  void add_backlog_source(BacklogSource source);
  /// Checks whether the container was resized, and returns the limit.
  std::uint64_t refresh_limit();
  Counts counts() const;
  /// Returns the estimate of the kernel's memory that counts toward the limit, including sockets.
  std::uint64_t kernel_bytes() const;
  /// Drops the waiting claims, and stops using the executor.
  void stop();

 private:
  using Lock = std::unique_lock<std::mutex>;
  using Share = Grant::Share;
  using Totals = absl::flat_hash_map<std::string, std::uint64_t>;
  struct Ledger {
    Totals by_connection;  ///< without the charges for the connections themselves
    Totals announced;      ///< by connection; see Charge::announce()
    Totals by_host;
    std::uint64_t all = 0;
  };
  struct Waiter {
    Claim claim;
    Resume resume;
    MonoTime arrived;
    MonoTime hopeful_at;  ///< the last time at which waiting could have helped
  };
  /// The claims of one Purpose.
  struct Queue {
    std::multimap<std::uint64_t, Waiter> waiters;  ///< by turn; see wait()
    std::uint64_t turn = 0;                        ///< of the last claim that was granted in turn
    Granted granted;
  };
  struct Scan;

  /// The connections of a Unix socket all have the address `@`.
  static bool names_one_connection(std::string_view address) { return address != "@"; }

  // memory_account.cc: measuring and charges. These functions take the lock.
  bool grow(Charge& charge, std::size_t bytes, bool is_final);
  void shrink(Charge& charge, std::size_t bytes);
  void report_rejection(std::string_view what, std::string_view address, std::uint64_t bytes);
  // These functions require the lock.
  Ledger& ledger_of(Kind kind) { return kind == Kind::kCalls ? calls_ : open_; }
  void record(Charge& charge, std::size_t bytes);
  Holdings holdings_of(const Charge& charge, std::size_t growth, bool with_similar);
  std::uint64_t estimate_kernel_bytes() const;
  std::uint64_t measure_socket_bytes() const;
  void refresh(std::size_t bytes);
  void sample(MonoTime now);
  void release_freed_memory(MonoTime now);
  void follow_hard_limit(MonoTime now);
  std::uint64_t allocated() const { return sampled_bytes_ + unsampled_bytes_; }
  /// The memory that no client is charged for, without its momentary peaks.
  std::uint64_t base() const { return std::min(lowest_base_[0], lowest_base_[1]); }

  // memory_claims.cc: grants, waiting and backlogs. These functions take the lock.
  void serve();
  void scan(const std::vector<BacklogSource>& sources);
  void drop_backlogs(std::vector<Backlog> backlogs);
  // These functions require the lock.
  Queue& queue_of(Purpose purpose) { return queues_.at(static_cast<std::size_t>(purpose)); }
  std::optional<Grant> try_grant(const Claim& claim, const MemoryDemand& demand);
  std::uint64_t granted_bytes() const;
  void add_share(const Share& share);
  void remove_share(const Share& share);
  void forget_call(const std::weak_ptr<const void>& call);
  std::optional<Result<Grant>> decide(Waiter& waiter, bool& is_next, MonoTime now);
  void serve_at(MonoTime when, bool& is_scheduled);
  void serve_soon();

  const Dependencies p_;
  const bool limit_is_hard_;  ///< no soft limit was below the hard limit at startup
  std::atomic<std::uint64_t> limit_{p_.limit};
  std::atomic<std::uint64_t> hard_limit_{p_.limit};
  std::atomic<std::uint64_t> used_{0};
  std::atomic<std::size_t> allowance_{SIZE_MAX};
  std::atomic<std::uint64_t> unsampled_bytes_{0};  ///< allocated since the last sample
  std::atomic<MonoTime> next_sample_{};
  std::atomic<bool> delays_input_{false};

  mutable std::mutex mutex_;  // guards the rest
  std::uint64_t sampled_bytes_ = 0;
  std::array<std::uint64_t, 2> lowest_base_{};  ///< in the current and in the previous period
  MonoTime period_ends_{};
  MonoTime next_limit_check_{};
  MonoTime next_release_{};
  Ledger open_;
  Ledger calls_;
  std::size_t connections_ = 0;  ///< the number of connections that are charged

  std::uint64_t reserved_bytes_ = 0;  ///< granted, but not allocated yet
  absl::flat_hash_map<std::size_t, std::uint64_t> granted_by_connection_;
  std::map<std::weak_ptr<const void>, Share, std::owner_less<>> kept_;  ///< by call
  std::array<Queue, kPurposes> queues_;
  std::uint64_t wanted_bytes_ = 0;  ///< by the claims that may fit later, as of the last serve()

  std::vector<BacklogSource> sources_;
  std::uint64_t resumable_backlog_ = 0;  ///< as of the last scan
  MonoTime next_scan_{};
  bool is_scanning_ = false;
  bool is_posted_ = false;  ///< serve() is queued
  bool is_retry_scheduled_ = false;
  bool is_scan_scheduled_ = false;
  bool is_stopped_ = false;
  Counts counts_;
};

}  // namespace truss::net
