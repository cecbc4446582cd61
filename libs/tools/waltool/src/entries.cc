#include "truss/waltool/entries.h"

#include <algorithm>

#include "truss/raft/codec.h"
#include "truss/wal/frame.h"
#include "truss/wal/sense.h"
#include "truss/waltool/log_coverage.h"

namespace truss::waltool {
namespace {

using raft::Index;

/// Entry number `record` of the log cut it back to before `index`.
struct Cut {
  std::uint64_t record = 0;
  Index index;
};

struct FirstPass {
  std::vector<Cut> cuts;
  Index commit{};
  Index last{};
  std::uint64_t entries = 0;

  void add(const ScannedRecord& scanned) {
    if (scanned.record.type == wal::RecordType::kState) {
      if (const auto state = raft::decode_hard_state(scanned.record.data))
        commit = std::max(commit, state->commit);
    }
    if (scanned.record.type != wal::RecordType::kEntry) return;
    const auto entry = peek_entry(scanned.record.data);
    if (!entry) return;
    if (entry->head.index <= last) cuts.push_back({entries, entry->head.index});
    last = entry->head.index;
    ++entries;
  }

  /// Each cut takes what the later ones take too.
  void close() {
    for (std::size_t i = cuts.size(); i-- > 1;)
      cuts[i - 1].index = std::min(cuts[i - 1].index, cuts[i].index);
  }
};

/// The last segment that begins no later than the entry; the newest for 0.
const wal::SegmentName& segment_with(Index entry, const std::vector<wal::SegmentName>& names) {
  auto it = names.end() - 1;
  while (entry > Index(0) && it != names.begin() && it->first_index > entry) --it;
  return *it;
}

}  // namespace

Result<> each_entry(FileSystem& fs, const DataDir& dir,
                    const std::function<bool(const LogEntry&)>& visit,
                    const std::function<void(std::uint64_t)>& progress, LogCoverage* coverage) {
  TRUSS_ASSIGN(const auto names, segments_of(fs, dir.wal));
  return each_entry_of(fs, dir, names, visit, progress, coverage);
}

Result<> each_entry_of(FileSystem& fs, const DataDir& dir,
                       const std::vector<wal::SegmentName>& names,
                       const std::function<bool(const LogEntry&)>& visit,
                       const std::function<void(std::uint64_t)>& progress, LogCoverage* coverage) {
  FirstPass first;
  std::uint64_t before = 0;  // read by the first pass
  std::uint64_t read = 0;
  const auto tell = [&](std::uint64_t bytes) {
    read = bytes;
    if (progress) progress(before + bytes);
  };
  TRUSS_TRY(scan(fs, dir.wal, names,
                 {[&](const ScannedRecord& r) { first.add(r); }, [](const Fault&) {}, tell}));
  first.close();
  before = read;
  std::uint64_t number = 0;
  std::size_t next_cut = 0;
  bool going = true;
  const auto take = [&](const ScannedRecord& scanned) {
    if (!going || scanned.record.type != wal::RecordType::kEntry) return;
    const auto entry = peek_entry(scanned.record.data);
    if (!entry) return;
    while (next_cut < first.cuts.size() && first.cuts[next_cut].record <= number) ++next_cut;
    ++number;
    const auto& head = entry->head;
    if (next_cut < first.cuts.size() && first.cuts[next_cut].index <= head.index) return;
    if (coverage != nullptr) coverage->add_entry(head.index);
    going = visit({head.index, head.term, head.type, entry->data, head.index <= first.commit});
  };
  const auto note = [&](const Fault& fault) {
    if (coverage != nullptr) coverage->add_fault(names, fault);
  };
  TRUSS_TRY(scan(fs, dir.wal, names, {take, note, tell}));
  return {};
}

Result<> Follower::poll(const Visit& visit) {
  TRUSS_ASSIGN(const auto names, segments_of(fs_, dir_.wal));
  if (!sequence_) sequence_ = segment_with(from_, names).sequence;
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
    if (!at.frame || !follows(at.frame->record)) break;  // half written, or the end so far
    offset_ = at.frame->end;
    if (!take(at.frame->record, visit)) return false;
  }
  // A finished segment is as long as its records.
  if (!finished || offset_ >= size) return true;
  return fail(Code::kCorruption, "wal " + name.file_name() + ": corrupt record at offset " +
                                     std::to_string(offset_) + ", before the end of the WAL");
}

bool Follower::follows(const wal::Record& record) const {
  const bool head = offset_ == 0 && record.type == wal::RecordType::kCrc;
  return head || record.crc == crc_after(record, crc_);
}

bool Follower::take(const wal::Record& record, const Visit& visit) {
  crc_ = record.crc;
  if (record.type == wal::RecordType::kState) {
    if (const auto state = raft::decode_hard_state(record.data)) commit_ = state->commit;
  }
  if (record.type != wal::RecordType::kEntry) return true;
  const auto entry = peek_entry(record.data);
  if (!entry || entry->head.term == raft::Term(0) || entry->head.term > wal::inspect::kMaxSaneTerm)
    return true;
  const EntryHead& head = entry->head;
  return visit({head.index, head.term, head.type, entry->data, head.index <= commit_});
}

}  // namespace truss::waltool
