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

/// Logs who is turned away and why: the first of a kind (one host, one error) at once, how many of
/// it followed every ten seconds, and a few kinds in that time. So no flood of clients floods the
/// log.
///
/// Thread: any.
class RejectionLog final : public std::enable_shared_from_this<RejectionLog> {
 public:
  /// `thread` has the timer.
  RejectionLog(IoThread::Impl& thread, Logger& logger) : thread_(thread), logger_(logger) {}

  /// \param message  `rejected connection on client endpoint`
  /// \param remote   `127.0.0.1:40112`
  void add(const std::string& message, const std::string& remote, const Rejection& why);
  /// Says what is still to be said: the logger is on its way out.
  void stop();

 private:
  struct Kind {
    std::string message;
    std::string host;
    std::string error;
    auto operator<=>(const Kind&) const = default;
  };

  void sum_up();  ///< under `mutex_`

  IoThread::Impl& thread_;
  Logger& logger_;
  std::mutex mutex_;  ///< guards those below
  absl::btree_map<Kind, std::uint64_t> repeated_;
  std::uint64_t others_ = 0;  ///< of kinds beyond the first few
  bool stopped_ = false;
};

}  // namespace truss::net
