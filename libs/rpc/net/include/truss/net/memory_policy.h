#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "truss/common/clock.h"

/// The decisions of a MemoryAccount, as pure functions. All sizes are in bytes.
namespace truss::net {

/// Requests and responses of up to this size never wait for other clients' memory.
inline constexpr std::size_t kSmallMessageBytes = 64 << 10;

/// Returns the part of a limit that is kept for light work, and for the copies that the WAL and the
/// database make of accepted writes. These shrink less than the limit does.
constexpr std::uint64_t memory_reserve(std::uint64_t limit) {
  return std::max(limit / 16, std::min<std::uint64_t>(limit / 6, 24 << 20));
}

/// The state of the memory at one moment.
struct MemoryUse {
  std::uint64_t limit = 0;       ///< may be a soft limit
  std::uint64_t hard_limit = 0;  ///< 0: nothing is ever rejected
  std::uint64_t used = 0;        ///< measured, plus what has been granted since
  std::uint64_t bulk = 0;        ///< the grants that have not ended, by Priority
  std::uint64_t light = 0;

  /// Whether less than half of the limit is free. Only then does the limit delay what fits.
  bool is_short() const { return used > limit / 2; }
  /// Whether the process may use `total` without touching the reserve.
  bool fits(std::uint64_t total) const {
    return hard_limit == 0 || total <= hard_limit - memory_reserve(hard_limit);
  }
  /// Whether `total` leaves too little even for small messages.
  bool is_critical(std::uint64_t total) const {
    return hard_limit != 0 && total > hard_limit - memory_reserve(hard_limit) / 2;
  }
};

/// Returns how much one stream may buffer without a grant. It is a power of two, so that similar
/// streams form equal batches and can share them. It falls as the memory fills, so any number of
/// stalled streams approaches the limit only slowly.
std::size_t stream_allowance(const MemoryUse& use);

/// What a piece of memory is needed for.
enum class Purpose : std::uint8_t {
  kSmallWrite,
  kWrite,
  kRead,
  kNewStream,      ///< output of a stream whose client may not be reading
  kLiveStream,     ///< the same, but the stream has caught up, so it is not replaying old history
  kReadingStream,  ///< output of a stream whose client has read much
};
enum class Priority : std::uint8_t { kLight, kBulk };

struct MemoryDemand {
  Purpose purpose = Purpose::kRead;
  std::uint64_t bytes = 0;
  std::uint64_t held = 0;  ///< by the connection's other grants; small writes count apart
  Duration waited{0};
  bool is_next = true;  ///< no bulk demand is waiting ahead of this one

  bool is_stream() const { return purpose >= Purpose::kNewStream; }
};

/// A demand is light if its connection needs little in all. Bulk demands wait first.
Priority priority_of(const MemoryUse& use, const MemoryDemand& demand);
bool may_grant(const MemoryUse& use, const MemoryDemand& demand);

/// What clients hold of one kind of memory, if one of them grows as it has requested.
struct Holdings {
  std::uint64_t limit = 0;
  std::uint64_t others = 0;  ///< the lasting memory that is not of this kind
  std::uint64_t all = 0;     ///< of all clients
  std::uint64_t client = 0;
  bool on_largest_host = true;
};

/// Whether the client may grow. All clients have the same bound, which falls as they hold more, so
/// the largest is rejected first. Packet switches share their buffers by such a dynamic threshold.
bool may_hold(const Holdings& holdings);

/// Whether a client that holds `client` bytes, and may grow, should first wait until other clients'
/// momentary use has ended. `is_call` says that the client's own use is momentary too.
bool must_slow_down(const MemoryUse& use, std::uint64_t client, bool is_call);

/// Memory that is freed only when a client reads its responses or finishes its request.
struct Backlog {
  std::string address;  ///< the client's, with its port
  std::uint64_t bytes = 0;
  Duration idle{0};                 ///< since the client last made progress
  bool is_resumable = false;        ///< the client loses nothing if the backlog is dropped
  bool is_connection = false;       ///< it is all that its connection holds
  const void* buffer = nullptr;     ///< if not null, equal for the backlogs that share their bytes
  std::function<void()> drop = {};  ///< ends the stream or the connection
};

/// Memory that must be freed, because waiting has not freed it.
struct Shortage {
  std::uint64_t bytes = 0;
  std::uint64_t wanted = 0;  ///< what the client that needs the memory would hold with it
  bool is_urgent = false;    ///< clients that are still reading cannot be waited for
  Duration waited{0};
};

/// Returns the indexes of the backlogs to drop: those of the largest holders among the clients that
/// have stalled, and, if the shortage is urgent, among those that hold more than is wanted.
std::vector<std::size_t> choose_backlogs(std::span<const Backlog> backlogs,
                                         const Shortage& shortage);

}  // namespace truss::net
