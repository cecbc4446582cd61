#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "truss/common/error.h"

namespace truss::net {

/// Keeps what clients hold open within the memory limit, by rejecting the largest holders first.
///
/// Each holder, such as a connection with its streams, records an estimate of its memory in an
/// Account. An account may grow only while it holds at most a small multiple of the memory that is
/// still free, and the same applies to all accounts of a host together. A client that leaks
/// therefore stops while there is room for the clients that hold less. Packet switches share their
/// buffers by the same rule, which is known as a dynamic threshold.
///
/// Invariants:
/// - Only growth is rejected. Nothing that is open is taken away.
/// - Each Kind is counted separately, so leaked watches never block connections or unary calls.
/// - Nothing is rejected while a kind is too small to be the cause of a shortage.
///
/// Thread: any.
class ClientMemory {
 public:
  enum class Kind : std::uint8_t { kConnections, kCalls, kStreams, kWatches };

  /// The bytes of one kind that would be held if a request were accepted.
  struct Holdings {
    std::uint64_t account = 0;
    std::uint64_t host = 0;
    std::uint64_t all_hosts = 0;

    bool is_negligible(std::uint64_t limit) const;
    bool fits(std::uint64_t free_bytes) const;
  };
  /// The functions are called without a lock, and only when an account grows.
  struct Dependencies {
    /// Returns the hard memory limit in bytes, or 0 if there is none.
    std::function<std::uint64_t()> limit;
    /// Returns the bytes that are free below that limit once `bytes` more are allocated.
    std::function<std::uint64_t(std::size_t bytes)> free_after;
    /// `kind` is a plural such as `watches`.
    std::function<void(std::string_view kind, std::string_view address, const Holdings&)> on_reject;
  };

  /// The memory of one holder. It is released on destruction. Thread: one at a time.
  class Account {
   public:
    /// With a null `memory`, the account accepts everything. `address` is the client's, with its
    /// port. Sizes are rounded down to `step_bytes`, which must be a power of two. Less than one
    /// step is therefore always accepted, and changes within a step take no lock.
    Account(std::shared_ptr<ClientMemory> memory, Kind kind, std::string_view address,
            std::size_t step_bytes = 4 << 10);
    ~Account() { shrink_to(0); }
    Account(const Account&) = delete;
    Account& operator=(const Account&) = delete;

    /// Raises the account to `bytes`, unless it holds that much already. Returns false, and changes
    /// nothing, if the client must be rejected.
    [[nodiscard]] bool grow_to(std::size_t bytes) {
      return (bytes & mask_) <= held_ || memory_->grow(*this, bytes & mask_);
    }
    /// Lowers the account to `bytes`, unless it holds less already.
    void shrink_to(std::size_t bytes) {
      if ((bytes & mask_) < held_) memory_->set(*this, bytes & mask_);
    }
    /// Returns the error for a client that grow_to() has rejected. Its code is kResourceExhausted.
    Error rejection() const;

   private:
    friend class ClientMemory;

    const std::shared_ptr<ClientMemory> memory_;
    const Kind kind_;
    const std::string address_;
    const std::size_t mask_;  ///< 0 if `memory_` is null
    std::size_t held_ = 0;
  };

  explicit ClientMemory(Dependencies dependencies) : dependencies_(std::move(dependencies)) {}

 private:
  struct Totals {
    std::map<std::string, std::uint64_t, std::less<>> by_host;
    std::uint64_t all_hosts = 0;
  };

  bool grow(Account& account, std::size_t bytes);
  Holdings set(Account& account, std::size_t bytes);

  const Dependencies dependencies_;
  std::mutex mutex_;              // guards `totals_`
  std::array<Totals, 4> totals_;  ///< by Kind
};

}  // namespace truss::net
