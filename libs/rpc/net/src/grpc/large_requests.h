#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

namespace truss::net {

struct CallState;

/// Decides when the large unary requests of one connection get the flow-control window for the rest
/// of their message. The others fit into a stream's initial window and never wait.
///
/// Requests of similar size are admitted in order of arrival. The size classes share the connection
/// equally by bytes, so a request passes much larger ones but never starves them.
///
/// Lives on: one net thread.
class LargeRequests {
 public:
  /// No further request is admitted while the admitted and unanswered ones have this size.
  static constexpr std::size_t kMaxAdmittedBytes = 8u << 20;
  /// So many are admitted whatever their size, so that one arrives while the other is served.
  static constexpr std::size_t kAlwaysAdmitted = 2;

  /// A call's entry.
  struct Ticket {
    std::size_t bytes = 0;  ///< 0: the call has no entry
    std::optional<std::multimap<std::uint64_t, CallState*>::iterator> waiting;
  };

  void add(CallState& call, Ticket& ticket, std::size_t bytes) {
    std::uint64_t& finish = class_finish_.at(static_cast<std::size_t>(std::bit_width(bytes)));
    finish = std::max(finish, virtual_time_) + bytes;
    ticket = {bytes, waiting_.emplace(finish, &call)};
  }

  /// Returns the call that may be admitted now, or null.
  CallState* next() const {
    const bool has_room = admitted_ < kAlwaysAdmitted || admitted_bytes_ < kMaxAdmittedBytes;
    return has_room && !waiting_.empty() ? waiting_.begin()->second : nullptr;
  }

  void admit(Ticket& ticket) {
    virtual_time_ = (*ticket.waiting)->first;
    waiting_.erase(*std::exchange(ticket.waiting, std::nullopt));
    ++admitted_;
    admitted_bytes_ += ticket.bytes;
  }

  /// Removes the entry, if there is one, because the call is answered or over.
  void remove(Ticket& ticket) {
    if (ticket.bytes == 0) return;
    if (ticket.waiting) {
      waiting_.erase(*ticket.waiting);
    } else {
      --admitted_;
      admitted_bytes_ -= ticket.bytes;
    }
    ticket = {};
    if (waiting_.empty()) class_finish_ = {};
  }

 private:
  std::multimap<std::uint64_t, CallState*> waiting_;  ///< by virtual finish time, in bytes
  std::array<std::uint64_t, 34> class_finish_{};      ///< by the bit width of the size
  std::uint64_t virtual_time_ = 0;
  std::size_t admitted_ = 0;
  std::size_t admitted_bytes_ = 0;
};

}  // namespace truss::net
