#pragma once

#include <cstdint>
#include <map>

namespace truss::peertool {

/// The kernel's TCP statistics. A kernel that lacks one of them reports 0.
struct TcpCounts {
  std::uint64_t sent = 0;  ///< packets with data, including retransmissions
  std::uint64_t retransmitted = 0;
  std::uint64_t duplicates = 0;  ///< retransmissions that the receiver reported as unnecessary
  std::uint64_t received = 0;    ///< packets with data
  std::uint64_t out_of_order = 0;
  std::uint64_t window_limited_us = 0;  ///< time spent waiting for the receiver's window
  std::uint64_t buffer_limited_us = 0;  ///< time spent waiting for space in the send buffer
};

/// Adds up the statistics of all TCP connections of this process, so that the transport needs no
/// instrumentation. Whatever a connection does between the last sample and its end is missed.
/// Thread: one.
class TcpMeter {
 public:
  TcpMeter();
  /// Returns the totals since construction.
  const TcpCounts& sample();

 private:
  std::map<std::uint64_t, TcpCounts> connections_;  ///< by socket cookie
  TcpCounts total_;
};

}  // namespace truss::peertool
