#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/common/log_outputs.h"

namespace truss {

/// A log for many lines per second, whose writers never wait for the output. Lines are collected
/// for 100 ms and written together. They are dropped if too many are waiting or the output fails.
///
/// Thread: any. Durability: a crash loses the waiting lines, and the output is never synced.
class BatchLog {
 public:
  /// The range of positive serial numbers that some lines describe, such as revisions in the audit
  /// log. The default is the empty range.
  struct Serials {
    std::int64_t first = 0;
    std::int64_t last = 0;
  };
  struct Lines {
    std::uint64_t count = 0;
    Serials serials = {};

    void add(const Lines& other) {
      count += other.count;
      const auto [first, last] = other.serials;
      if (last == 0) return;
      serials = {serials.last == 0 ? first : std::min(serials.first, first),
                 std::max(serials.last, last)};
    }
  };
  /// Numbers of lines since the log was opened.
  struct Counts {
    std::uint64_t lines = 0;  ///< including the dropped ones
    std::uint64_t dropped = 0;
  };
  /// Returns the line that reports dropped lines. The serial numbers may include lines that were
  /// written. The function must own what it uses, because a write that hangs outlives the log.
  using DescribeLoss = std::function<std::string(const Lines& dropped, WallTime now)>;

  virtual ~BatchLog() = default;
  /// Queues `line`, which ends with its only newline.
  virtual void write(std::string_view line, Serials serials) = 0;
  /// Makes the log report dropped lines as soon as the output works again.
  virtual void describe_loss_with(DescribeLoss describe) = 0;
  /// Waits until the queued lines are written or dropped, but at most one second.
  virtual void flush() = 0;
  virtual Counts counts() const = 0;
};

/// Opens a log on `stdout`, `stderr` or a file, which is created with mode 0600 and is rotated.
/// Errors: the file cannot be opened.
Result<std::unique_ptr<BatchLog>> open_batch_log(const std::string& output,
                                                 const LogRotation& rotation);

}  // namespace truss
