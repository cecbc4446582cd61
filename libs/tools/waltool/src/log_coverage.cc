#include "truss/waltool/log_coverage.h"

#include <algorithm>

namespace truss::waltool {
namespace {

constexpr std::size_t kMaxListedFaults = 10;

Result<> add_faults_of(FileSystem& fs, const std::string& dir, const wal::SegmentName& name,
                       LogCoverage& coverage) {
  const std::vector names = {name};
  const auto add = [&](const Fault& fault) {
    if (lies_in_one_segment(fault.kind)) coverage.add_fault(names, fault);
  };
  TRUSS_TRY(scan(fs, dir, names, {[](const auto&) {}, add, {}}));
  return {};
}

}  // namespace

void LogCoverage::add_entry(raft::Index index) {
  if (first_ == raft::Index(0)) first_ = index;
  if (last_ != raft::Index(0) && index.value() > last_.value() + 1 && gaps_++ == 0)
    after_first_gap_ = index;
  last_ = index;
}

void LogCoverage::add_request(raft::Index index, OperationKind kind) {
  if (kind == OperationKind::kUnknown && undecodable_++ == 0) first_undecodable_ = index;
}

void LogCoverage::add_fault(const std::vector<wal::SegmentName>& names, const Fault& fault) {
  if (faults_.size() == kMaxListedFaults) {
    ++unlisted_faults_;
    return;
  }
  const bool maybe_transient = fault.segment + 1 == names.size() && lies_in_one_segment(fault.kind);
  faults_.push_back({names[fault.segment], fault.kind, fault.begin, maybe_transient,
                     fault.detail + (fault.corrected ? "; the output has the corrected record"
                                                     : "; the output may lack entries")});
}

Result<> LogCoverage::scan_newest_segment(FileSystem& fs, const std::string& dir) {
  TRUSS_ASSIGN(const auto names, segments_of(fs, dir));
  return add_faults_of(fs, dir, names.back(), *this);
}

/// A write in progress looks like a fault, so this keeps only the faults that a second scan finds.
Result<> LogCoverage::drop_transient_faults(FileSystem& fs, const std::string& dir) {
  std::erase_if(faults_, [](const Place& place) { return place.kind == FaultKind::kTornTail; });
  const auto doubtful = std::ranges::find_if(faults_, &Place::maybe_transient);
  if (doubtful == faults_.end()) return {};
  LogCoverage again;
  TRUSS_TRY(add_faults_of(fs, dir, doubtful->segment, again));
  std::erase_if(faults_, [&](const Place& place) {
    return place.maybe_transient &&
           std::ranges::count(again.faults_, place.offset, &Place::offset) == 0;
  });
  if (faults_.empty()) unlisted_faults_ = 0;
  return {};
}

bool LogCoverage::complete() const {
  return undecodable_ == 0 && std::ranges::all_of(faults_, [](const Place& place) {
           return place.kind == FaultKind::kTornTail;
         });
}

std::vector<std::string> LogCoverage::warnings() const {
  std::vector<std::string> out = notes_;
  for (const Place& place : faults_) {
    out.push_back(place.segment.file_name() + ": " + fault_name(place.kind) + " at offset " +
                  std::to_string(place.offset) + ": " + place.detail);
  }
  // A member that has received a snapshot has a gap without any corruption.
  if (gaps_ > 0)
    out.push_back("gaps in the entry indexes: " + std::to_string(gaps_) +
                  ", the first before index " + std::to_string(after_first_gap_.value()));
  if (unlisted_faults_ > 0)
    out.push_back("further corrupt regions: " + std::to_string(unlisted_faults_));
  if (undecodable_ > 0) {
    out.push_back(
        "entries that cannot be decoded were not searched: " + std::to_string(undecodable_) +
        ", the first at index " + std::to_string(first_undecodable_.value()));
  }
  return out;
}

}  // namespace truss::waltool
