#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/peertool/rig.h"

/// The control protocol between `--remote` and `peerbench serve`.
///
/// The client sends records in the body of one long POST, and receives records in the response to
/// one long GET. The session lasts as long as both do. An outbound message is confirmed by a
/// record, and an inbound message is requested by one. Each latency is therefore a round trip on
/// the client's clock, of which one half uses the channel under test.
namespace truss::peertool::control {

/// A GET returns kGreeting, followed by the address that the request came from.
inline constexpr const char* kHelloPath = "/peerbench";
inline constexpr std::string_view kGreeting = "peerbench 1 ";
/// Takes the query `id=HEX&port=NUMBER`. The ID is also the client's raft ID. The listener connects
/// back to the port only if a GET of this path and ID there returns kGreeting.
inline constexpr const char* kSessionPath = "/peerbench/session";
inline constexpr int kBusyStatus = 409;

inline constexpr raft::NodeId kListenerId{1};
inline constexpr std::uint64_t kMaxPayloadBytes = 1U << 20;
inline constexpr std::uint64_t kMaxSnapshotBytes = 1ULL << 40;
/// The most bytes of records that may wait to be sent.
inline constexpr std::size_t kMaxBacklogBytes = 4U << 20;
inline constexpr Duration kPingInterval = std::chrono::milliseconds(500);
inline constexpr Duration kConnectLimit = std::chrono::seconds(5);
/// A longer silence ends the session. An overloaded link can starve a connection for many seconds.
inline constexpr Duration kSilenceLimit = std::chrono::seconds(20);

/// What one end knows about the messages that it has sent.
enum Counter : std::uint8_t {
  kPackets,
  kRetransmitted,
  kWindowLimitedUs,
  kBufferLimitedUs,
  kCpuUs,
  kDropped,
  kStreamsAttached,
  kSnapshotRate,
  kCounterCount
};
using Counters = std::array<std::uint64_t, kCounterCount>;

enum class Kind : std::uint8_t {
  // The client sends these records.
  kPing,   ///< requests kArrived for `number`
  kCount,  ///< requests every kCounter, and then kArrived for `number`
  kSend,   ///< requests the message `number`, or a snapshot, of `size` bytes on `channel`
  // The listener sends these records.
  kArrived,       ///< the message `number` has arrived
  kCounter,       ///< the counter with the index `size` has the value `number`
  kSnapshotSent,  ///< `number` is 1 if the snapshot was delivered
  kCalledBack,    ///< `number` is 1 if the listener can connect to the client
};

/// Format: the four fields as big-endian integers of 1, 1, 6 and 8 bytes.
struct Record {
  Kind kind = Kind::kPing;
  Channel channel = Channel::kMessage;
  std::uint64_t size = 0;
  std::uint64_t number = 0;
};
inline constexpr std::size_t kRecordBytes = 16;

void append(const Record& record, std::string& out);

/// Splits a byte stream into records. Between calls, it holds less than one record.
class Reader {
 public:
  /// Errors: kCorruption if a field is out of range. The reader cannot be used afterwards.
  Result<std::vector<Record>> read(ByteView bytes);

 private:
  std::string partial_;
};

}  // namespace truss::peertool::control
