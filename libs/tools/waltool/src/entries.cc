#include "truss/waltool/entries.h"

#include <algorithm>

#include "truss/raft/codec.h"
#include "truss/wal/frame.h"
#include "truss/wal/sense.h"
#include "truss/waltool/log_coverage.h"

namespace truss::waltool {
namespace {

/// Entry number `record` of the log cut it back to before `index`.
struct Cut {
  std::uint64_t record = 0;
  Index index;
};

}  // namespace

LoggedRequest LogEntry::request() const {
  if (type != raft::EntryType::kNormal) return {};
  auto decoded = apply::decode_log_request(data);
  return decoded ? std::move(decoded->op) : LoggedRequest();
}

std::int64_t LogEntry::revoked_lease() const {
  const LoggedRequest op = request();
  const auto* revoke = std::get_if<apply::LeaseRevokeRequest>(&op);
  return revoke != nullptr ? revoke->id : 0;
}

std::optional<LogEntry> entry_in(const wal::Record& record, Index* commit) {
  if (commit != nullptr && record.type == wal::RecordType::kState) {
    if (const auto state = raft::decode_hard_state(record.data))
      *commit = std::max(*commit, state->commit);
  }
  const auto entry =
      record.type == wal::RecordType::kEntry ? peek_entry(record.data) : std::nullopt;
  if (!entry) return std::nullopt;
  return LogEntry{entry->head.index, entry->head.term, entry->head.type, entry->data};
}

std::vector<wal::SegmentName> segments_from(std::vector<wal::SegmentName> names, Index first) {
  while (names.size() > 1 && names[1].first_index <= first) names.erase(names.begin());
  return names;
}

Result<> each_entry(FileSystem& fs, const DataDir& dir,
                    const std::function<bool(const LogEntry&)>& visit,
                    const std::function<void(std::uint64_t)>& progress, LogCoverage* coverage,
                    std::vector<wal::SegmentName> names) {
  if (names.empty()) {
    TRUSS_ASSIGN(names, segments_of(fs, dir.wal));
  }
  std::vector<Cut> cuts;
  Index commit, last;
  std::uint64_t number = 0;
  const auto find_cuts = [&](const ScannedRecord& scanned) {
    const auto entry = entry_in(scanned.record, &commit);
    if (!entry) return;
    if (entry->index <= last) cuts.push_back({number, entry->index});
    last = entry->index;
    ++number;
  };
  std::uint64_t before = 0;  // read by the first pass
  std::uint64_t read = 0;
  const auto tell = [&](std::uint64_t bytes) {
    read = bytes;
    if (progress) progress(before + bytes);
  };
  TRUSS_TRY(scan(fs, dir.wal, names, {find_cuts, [](const Fault&) {}, tell}));
  // Each cut takes what the later ones take too.
  for (std::size_t i = cuts.size(); i-- > 1;)
    cuts[i - 1].index = std::min(cuts[i - 1].index, cuts[i].index);
  before = read;
  number = 0;
  auto cut = cuts.begin();
  bool going = true;
  const auto take = [&](const ScannedRecord& scanned) {
    auto entry = going ? entry_in(scanned.record) : std::nullopt;
    if (!entry) return;
    while (cut != cuts.end() && cut->record <= number) ++cut;
    ++number;
    if (cut != cuts.end() && cut->index <= entry->index) return;
    if (coverage != nullptr) coverage->add_entry(entry->index);
    entry->committed = entry->index <= commit;
    going = visit(*entry);
  };
  const auto note = [&](const Fault& fault) {
    if (coverage != nullptr) coverage->add_fault(names, fault);
  };
  TRUSS_TRY(scan(fs, dir.wal, names, {take, note, tell}));
  return {};
}

Result<Index> find_entry(FileSystem& fs, const DataDir& dir, Index after,
                         const std::function<bool(const LogEntry&)>& matches,
                         std::vector<wal::SegmentName> names) {
  Index found;
  const auto test = [&](const LogEntry& entry) {
    if (entry.index > after && matches(entry)) found = entry.index;
    return found == Index();
  };
  TRUSS_TRY(each_entry(fs, dir, test, {}, nullptr, std::move(names)));
  return found;
}

Result<> Follower::poll(const Visit& visit) {
  TRUSS_ASSIGN(const auto names, segments_of(fs_, dir_.wal));
  if (!sequence_)
    sequence_ = (from_ > Index(0) ? segments_from(names, from_).front() : names.back()).sequence;
  for (const wal::SegmentName& name : names) {
    if (name.sequence < *sequence_) continue;
    if (name.sequence > *sequence_) offset_ = 0;
    sequence_ = name.sequence;
    TRUSS_ASSIGN(const bool more, read_on(name, name != names.back(), visit));
    if (!more) break;
  }
  return {};
}

/// What is new in a segment. False if `visit` wants no more.
Result<bool> Follower::read_on(const wal::SegmentName& name, bool finished, const Visit& visit) {
  const auto file = fs_.open(join_path(dir_.wal, name.file_name()), {});
  if (!file && finished && file.error().code == Code::kNotFound) return true;  // purged meanwhile
  if (!file) return Unexpected(file.error());
  TRUSS_ASSIGN(const std::uint64_t size, (*file)->size());
  wal::FileWindow window(**file, size, kWindowBytes);
  for (;;) {
    TRUSS_ASSIGN(const FrameOrNot at, read_frame(window, offset_));
    if (!at.frame) break;  // the end so far
    const wal::Record& record = at.frame->record;
    const bool head = offset_ == 0 && record.type == wal::RecordType::kCrc;
    if (!head && record.crc != crc_after(record, crc_)) break;  // half written
    offset_ = at.frame->end;
    crc_ = record.crc;
    auto entry = entry_in(record, &commit_);
    if (!entry || entry->term == raft::Term(0) || entry->term > kMaxSaneTerm) continue;
    entry->committed = entry->index <= commit_;
    if (!visit(*entry)) return false;
  }
  // A finished segment is as long as its records.
  if (!finished || offset_ >= size) return true;
  return fail(Code::kCorruption, "wal " + name.file_name() + ": corrupt record at offset " +
                                     std::to_string(offset_) + ", before the end of the WAL");
}

}  // namespace truss::waltool
