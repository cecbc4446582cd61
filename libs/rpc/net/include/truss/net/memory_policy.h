#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "truss/common/clock.h"

/// The decisions of a MemoryAccount, as pure functions. All sizes are in bytes.
/// docs/internals/memory.md lists each rule with the test that fails without it.
namespace truss::net {

/// Requests and responses of up to this size never wait for the memory of large reads.
inline constexpr std::size_t kSmallMessageBytes = 64 << 10;
/// A write is copied into its raft entry and into its record, so it claims that much.
inline constexpr std::size_t kCopiesOfWrite = 2;

/// The thresholds of the memory use.
struct MemoryThresholds {
  /// `limit` may be a soft limit. If `hard_limit` is 0, nothing is ever rejected or dropped.
  MemoryThresholds(std::uint64_t limit, std::uint64_t hard_limit);

  std::uint64_t half;         ///< above it, the buffers of streams shrink
  std::uint64_t nearly_full;  ///< above it, large messages wait
  std::uint64_t usable;       ///< the limit without its reserve
  // The next five derive from the hard limit.
  std::uint64_t enforced;  ///< up to it, no backlog is dropped
  std::uint64_t held;      ///< large holders stop here, which leaves room for large messages
  std::uint64_t full;      ///< the reserve begins here
  std::uint64_t critical;  ///< half of the reserve is in use
  std::uint64_t hard;

  /// What each Purpose may use above `nearly_full`, whatever the others hold.
  std::uint64_t share;
  /// What all watch streams may queue for clients that are slower than a burst of writes.
  std::uint64_t bursts;
  /// What clients may hold even if the member's own data fills the memory.
  std::uint64_t least_for_clients;
};

/// Returns how much one stream may buffer without a grant. It is a power of two, so that similar
/// streams form equal batches and can share them. It falls as the memory fills, so any number of
/// stalled streams approaches the limit only slowly.
std::size_t stream_allowance(const MemoryThresholds& at, std::uint64_t used);
/// Returns how many bytes of live events all streams together may queue beyond their allowances.
std::size_t burst_allowance(const MemoryThresholds& at, std::uint64_t used);
/// Returns how large the estimated responses of the running reads may be together. A read holds its
/// records before it knows the size of its response.
std::size_t read_allowance(const MemoryThresholds& at, std::uint64_t used);
/// Returns how far the receive buffers of all clients together may grow. They can fill at any
/// moment, so they must fit into the reserve, or into the memory `beyond_limit`.
std::uint64_t receive_buffer_pool(const MemoryThresholds& at, std::uint64_t beyond_limit);

/// What a large message is for. Each purpose has a queue of its own.
enum class Purpose : std::uint8_t { kWrite, kRead, kReplay, kEvent };
inline constexpr std::size_t kPurposes = 4;

/// A request for the memory of one large message.
struct MemoryDemand {
  Purpose purpose = Purpose::kRead;
  std::uint64_t bytes = 0;
  bool may_pass = true;  ///< it may overtake its queue
  bool is_next = true;   ///< no demand of its purpose waits ahead of it
  Duration waited{0};

  bool is_stream() const { return purpose >= Purpose::kReplay; }
};

/// The grants of one Purpose that have not ended.
struct Granted {
  std::uint64_t in_turn = 0;
  std::uint64_t passed = 0;
};

enum class Admission : std::uint8_t { kWait, kInTurn, kPass };
Admission admit(const MemoryThresholds& at, std::uint64_t used, const Granted& granted,
                const MemoryDemand& demand);

/// The parts of the memory use that tell a waiting demand what will be freed.
struct MemoryOutlook {
  std::uint64_t used = 0;
  std::uint64_t granted = 0;  ///< is freed when the clients have read it, or have stalled
  std::uint64_t lasting = 0;  ///< is not freed; the rest may or may not be
  bool is_draining = false;   ///< other requests or unsent events hold some of the rest
};

/// Whether waiting can help a demand that admit() has declined.
bool may_fit_later(const MemoryThresholds& at, const MemoryOutlook& outlook,
                   const MemoryDemand& demand);

/// The memory use, and what clients hold of one kind, if one of them grows as it has requested.
struct Holdings {
  std::uint64_t used = 0;
  std::uint64_t granted = 0;  ///< the part of `used` that holds large messages
  std::uint64_t all = 0;
  std::uint64_t own = 0;
  /// The total of the holders that have at most kSimilarHolding times as much as this one.
  std::uint64_t similar = all;
  bool are_calls = false;  ///< calls end soon, unlike connections, streams and watches
};
inline constexpr std::uint64_t kSimilarHolding = 2;

/// Whether the client may grow. A larger holder is always rejected before a smaller one.
bool may_hold(const MemoryThresholds& at, const Holdings& holdings);

/// Whether calls, which hold `calls` bytes in all, are close to being rejected. Each connection
/// must then finish its running requests before it is read again.
bool must_delay_input(const MemoryThresholds& at, std::uint64_t used, std::uint64_t calls);

/// Memory that is freed only when a client reads its responses or finishes its request.
struct Backlog {
  std::string address;  ///< the client's, with its port
  std::uint64_t bytes = 0;
  Duration idle{0};                 ///< since the client last made progress
  bool is_resumable = false;        ///< the client loses nothing if the backlog is dropped
  bool is_connection = false;       ///< it is all that its connection holds
  bool is_upload = false;           ///< it is only an unfinished request
  const void* buffer = nullptr;     ///< if not null, equal for the backlogs that share their bytes
  std::function<void()> drop = {};  ///< ends the stream or the connection
};

/// Returns how much stalled clients must give up. `largest` describes the largest possible holder,
/// `wanted` is the total of the waiting demands, and `backlogs` is that of the backlogs.
std::uint64_t shortage(const MemoryThresholds& at, const Holdings& largest, std::uint64_t wanted,
                       std::uint64_t backlogs);

/// Returns how much stalled uploads must give up so that a new call of any size is accepted.
/// `calls` describes all calls together, and `uploads` is the total of the unfinished requests.
std::uint64_t shortage_for_calls(const MemoryThresholds& at, const Holdings& calls,
                                 std::uint64_t uploads);

/// Returns the indexes of the backlogs to drop in order to free `bytes`, largest first.
std::vector<std::size_t> choose_backlogs(const MemoryThresholds& at, std::uint64_t used,
                                         std::span<const Backlog> backlogs, std::uint64_t bytes);

}  // namespace truss::net
