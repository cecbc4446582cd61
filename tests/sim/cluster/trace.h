#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "fault_model.h"
#include "truss/common/clock.h"
#include "truss/common/log.h"

namespace truss::simulator {

/// A state that a campaign should reach. A state is recognized by a part of a member's log message,
/// or reported by name with Trace::reach().
struct RareState {
  std::string_view name;
  std::string_view log_text{};
};
std::span<const RareState> rare_states();

/// What one or more runs did. The type is trivially copyable, so processes can share it.
struct Statistics {
  std::uint64_t simulated_ms = 0;
  std::uint64_t responses = 0;  ///< the key-value responses that were checked
  std::array<std::uint64_t, kFaultCount> faults{};
  std::array<std::uint64_t, 40> states{};  ///< indexed like rare_states()

  std::uint64_t total_faults() const;
  void add(const Statistics& other);
};

/// Receives the timeline, one line per call.
using TraceSink = std::function<void(std::string_view)>;

/// Formats a simulated time as seconds since the start of the run.
std::string time_text(MonoTime time);

/// The timeline, the statistics and the first failure of one run.
class Trace {
 public:
  /// `sink` may be empty. Tracing does not change the run.
  Trace(const Clock& clock, TraceSink sink) : clock_(clock), sink_(std::move(sink)) {}

  bool enabled() const { return static_cast<bool>(sink_); }
  void note(std::string_view who, std::string_view what);
  void count_fault(Fault fault, std::string_view who, std::string_view detail = {});
  void reach(std::string_view rare_state);
  /// Records a failed check, which ends the run. Only the first failure is kept.
  void fail(std::string_view check, const std::string& what);
  /// From now on, ignores the failures of all other checks.
  void check_only(std::string check) { only_check_ = std::move(check); }

  /// Makes checkpoint() copy the statistics to `copy`, which may be null.
  void mirror_to(Statistics* copy) { mirror_ = copy; }
  /// Updates the simulated time and the copy of the statistics. Each fault does this too.
  void checkpoint();

  const std::string& failure() const { return failure_; }
  Statistics& statistics() { return statistics_; }

 private:
  const Clock& clock_;
  const TraceSink sink_;
  std::string failure_;
  std::string only_check_;
  Statistics statistics_;
  Statistics* mirror_ = nullptr;
};

/// Copies a member's log to the timeline, and counts the rare states that the log shows.
class TraceLogger final : public Logger {
 public:
  TraceLogger(Trace& trace, std::string member) : trace_(trace), member_(std::move(member)) {}
  bool enabled(LogLevel level) const override { return level >= LogLevel::kInfo; }
  void write(LogLevel level, std::string_view message, std::span<const LogField> fields,
             LogCaller by) override;
  /// Whether the running member's last attempt to repair its database found no good copy.
  bool lacks_good_copy() const { return lacks_good_copy_; }

 private:
  Trace& trace_;
  const std::string member_;
  bool lacks_good_copy_ = false;
};

}  // namespace truss::simulator
