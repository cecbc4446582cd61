#pragma once

#include <absl/container/btree_map.h>

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "io/io_thread_impl.h"
#include "tls/byte_stream.h"
#include "truss/common/log.h"

namespace truss::net {

/// Logs rejected connections with rate limiting, so that a flood of clients cannot flood the log.
/// The first rejection of each kind (same host and error) is logged immediately. Repeats are
/// summarized every ten seconds, and only a limited number of kinds is logged in each interval.
///
/// Thread: any.
class RejectionLog final : public std::enable_shared_from_this<RejectionLog> {
 public:
  /// `thread` runs the timer for the summaries.
  RejectionLog(IoThread::Impl& thread, Logger& logger) : thread_(thread), logger_(logger) {}

  /// Logs or counts one rejected connection.
  /// \param message  the log message, such as `rejected connection on client endpoint`
  /// \param remote   the client's address, such as `127.0.0.1:40112`
  void add(const std::string& message, const std::string& remote, const Rejection& why);
  /// Logs the pending summaries and stops logging. Call it before the logger is destroyed.
  void stop();

 private:
  struct Kind {
    std::string message;
    std::string host;
    std::string error;
    auto operator<=>(const Kind&) const = default;
  };

  void sum_up();  ///< requires `mutex_`

  IoThread::Impl& thread_;
  Logger& logger_;
  std::mutex mutex_;  ///< guards the members below
  absl::btree_map<Kind, std::uint64_t> repeated_;
  std::uint64_t others_ = 0;  ///< rejections whose kinds did not fit in `repeated_`
  bool stopped_ = false;
};

}  // namespace truss::net
