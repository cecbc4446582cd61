#include "log_search.h"

#include <ostream>

#include "truss/tool/exit_code.h"
#include "truss/tool/progress.h"
#include "truss/waltool/directory.h"

// `coverage_` records which entries were read and which parts of the WAL were unreadable. In a WAL
// that is in use, a write in progress looks like corruption, so drop_transient_faults() scans
// again.
namespace truss::walctl {

void LogSearch::warn(const std::string& text) {
  console_.err << "walctl: " << where_.wal << ": " << text << "\n";
}

waltool::Operation LogSearch::decode(const waltool::LogEntry& entry) {
  waltool::Operation operation = waltool::decode_operation(entry.type, entry.data);
  coverage_.add_request(entry.index, operation.kind);
  return operation;
}

Result<> LogSearch::each_entry(const Visit& visit) {
  TRUSS_ASSIGN(const std::uint64_t total, session_.log_bytes(where_));
  tool::Progress progress(console_, session_.clock,
                          !session_.output.no_progress && !console_.out_is_tty, "reading",
                          2 * total);  // each_entry() reads the WAL twice
  const auto advance = [&](std::uint64_t done) { progress.update(done); };
  return waltool::each_entry(session_.files, where_, visit, advance, &coverage_);
}

Result<> LogSearch::check_followable() {
  waltool::LogCoverage newest;
  TRUSS_TRY(newest.scan_newest_segment(session_.files, where_.wal));
  TRUSS_TRY(newest.drop_transient_faults(session_.files, where_.wal));
  if (newest.complete()) return {};
  return fail(Code::kCorruption, "cannot follow the WAL beyond " + newest.warnings().front());
}

Result<> LogSearch::poll(waltool::Follower& follower, const Visit& visit) {
  return follower.poll([&](const waltool::LogEntry& entry) {
    const std::uint64_t next = coverage_.last().value() + 1;
    if (next > 1 && entry.index.value() > next) {
      warn("entries " + std::to_string(next) + " to " + std::to_string(entry.index.value() - 1) +
           " are not in the WAL, so the output lacks them");
      missed_entries_ = true;
    }
    coverage_.add_entry(entry.index);
    return visit(entry);
  });
}

Result<int> LogSearch::finish(bool found, raft::Index from) {
  if (in_use_) TRUSS_TRY(coverage_.drop_transient_faults(session_.files, where_.wal));
  if (!in_use_) walctl::warn(console_, waltool::ignored_segments(session_.files, where_));
  for (const std::string& warning : coverage_.warnings()) warn(warning);
  const std::uint64_t first = coverage_.first().value();
  const bool starts_late = from.value() > 0 && from.value() < first;
  if (starts_late || (first > 1 && !found))
    warn("the entries before " + std::to_string(first) +
         " are no longer in the WAL, so they were not searched" +
         (starts_late ? "; --from-index " + std::to_string(first) + " selects the rest" : ""));
  if (!found)
    warn("no match among the entries that were read, which end at index " +
         std::to_string(coverage_.last().value()));
  if (coverage_.complete()) return starts_late || missed_entries_ ? tool::kFoundWrong : tool::kFine;
  console_.err << "next: " << session_.fsck_command(session_.asked) << "\n";
  return tool::kFoundWrong;
}

}  // namespace truss::walctl
