#include "trace.h"

#include <algorithm>
#include <cstdio>
#include <numeric>

#include "truss/common/check.h"
#include "truss/common/testing/memory_logger.h"
#include "truss/common/testing/sim_runtime.h"

namespace truss::simulator {
namespace {

constexpr RareState kRareStates[] = {
    {"snapshot installed", "applied snapshot"},
    {"snapshot installed at startup", "installing the snapshot database"},
    {"index loaded from its checkpoint", "loaded the key index"},
    {"torn WAL write repaired", "repaired WAL"},
    {"commit index raised at startup", "raising the WAL's commit index"},
    {"database transaction rolled back", "rolled back to the previous transaction"},
    {"leader with a fault hands over", "transferring leadership to a healthier member"},
    {"handover attempt cancelled", "a member did not take over leadership in time"},
    {"full disk rejects puts", "the disk is full"},
    {"full disk pauses replication", "stopped accepting log entries"},
    {"NOSPACE alarm raised", "raising the NOSPACE alarm"},
    {"NOSPACE alarm cleared", "cleared this member's NOSPACE alarm"},
    {"raft queue overflows", "the raft queue is full"},
    {"lost data detected", "has lost data"},
    {"caught up after losing data", "has caught up after losing data"},
    {"lost writes reported"},
    {"conflicting leader ignored", "ignoring a leader"},
    {"rejoin completed", "rejoined:"},
    {"rejoin without a learner slot"},
    {"wipe during a membership change"},
    {"database repaired", "repaired the database"},
    {"corrupt WAL repaired", "repaired a corrupt WAL"},
    {"lost entries fetched from a peer", "restored lost entries"},
    {"member learns of its removal", "permanently removed"},
    {"crash during startup"},
    {"crash while receiving a snapshot"},
    {"walctl repair changed files"},
    {"learner promoted"},
    {"lease expired"},
    {"watch resumed"},
    {"watch cancelled by compaction"},
    {"watch queue full"},
    {"read of a compacted revision"},
    {"write that waits for admission"},
    {"load served without faults"},
};
static_assert(std::size(kRareStates) <= Statistics().states.size());

}  // namespace

std::span<const RareState> rare_states() { return kRareStates; }

std::uint64_t Statistics::total_faults() const {
  return std::accumulate(faults.begin(), faults.end(), std::uint64_t{0});
}

void Statistics::add(const Statistics& other) {
  simulated_ms += other.simulated_ms;
  responses += other.responses;
  for (std::size_t i = 0; i < faults.size(); ++i) faults[i] += other.faults[i];
  for (std::size_t i = 0; i < states.size(); ++i) states[i] += other.states[i];
}

std::string time_text(MonoTime time) {
  char text[32];
  std::snprintf(text, sizeof text, "%.6f",
                std::chrono::duration<double>(time - testing::SimClock().now()).count());
  return text;
}

void Trace::note(std::string_view who, std::string_view what) {
  if (!sink_) return;
  std::string line = time_text(clock_.now());
  line.insert(0, 10 - std::min<std::size_t>(10, line.size()), ' ');
  line.append(" ").append(who).resize(std::max<std::size_t>(line.size(), 18), ' ');
  sink_(line.append(" ").append(what));
}

void Trace::count_fault(Fault fault, std::string_view who, std::string_view detail) {
  ++statistics_.faults[static_cast<std::size_t>(fault)];
  checkpoint();
  note(who,
       "FAULT " + std::string(name_of(fault)) + (detail.empty() ? "" : ": ") + std::string(detail));
}

void Trace::checkpoint() {
  statistics_.simulated_ms =
      (clock_.now() - testing::SimClock().now()) / std::chrono::milliseconds(1);
  if (mirror_ != nullptr) *mirror_ = statistics_;
}

void Trace::reach(std::string_view rare_state) {
  const auto* found = std::ranges::find(kRareStates, rare_state, &RareState::name);
  TRUSS_CHECK(found != std::end(kRareStates), rare_state);
  ++statistics_.states[found - kRareStates];
}

void Trace::fail(std::string_view check, const std::string& what) {
  if (!failure_.empty() || (!only_check_.empty() && check != only_check_)) return;
  failure_ = std::string(check) + ": " + what;
  note("check", "FAILED " + failure_);
}

namespace {

/// Whether the message is that of an isolated member, of its leader, or of a CORRUPT alarm.
bool reports_different_data(std::string_view message) {
  return message.find("data differs from that of an identical majority") !=
             std::string_view::npos ||
         message.find("raising the CORRUPT alarm") != std::string_view::npos;
}

}  // namespace

void TraceLogger::write(LogLevel level, std::string_view message, std::span<const LogField> fields,
                        LogCaller by) {
  for (const RareState& state : kRareStates) {
    if (!state.log_text.empty() && message.find(state.log_text) != std::string_view::npos) {
      trace_.reach(state.name);
    }
  }
  if (message.starts_with("the cluster has lost writes") ||
      message.starts_with("ignoring a leader")) {
    trace_.fail("false alarm", member_ + " reports lost writes");
  }
  if (reports_different_data(message)) {
    trace_.fail("false alarm", member_ + " reports that " + std::string(message));
  }
  const bool retries = message == "cannot repair the database yet; retrying";
  if (message == "repaired the database" || message == "started the server") {
    lacks_good_copy_ = false;
  }
  if (!trace_.enabled() && !retries) return;
  testing::MemoryLogger formatter;
  formatter.write(level, message, fields, by);
  if (retries) lacks_good_copy_ = formatter.contains("no reachable member has an intact copy");
  trace_.note(member_, formatter.lines().front());
}

}  // namespace truss::simulator
