#include "repair/wal_survey.h"

#include <algorithm>

#include "truss/raft/codec.h"
#include "truss/wal/log_reader.h"
#include "truss/wal/segment.h"

namespace truss::server {
namespace {

/// An entry replaces the entry of the same index and all later ones.
void survey_entry(raft::Entry entry, WalSurvey& survey) {
  if (survey.terms.empty() || entry.index < survey.first || entry.index > survey.last + 1) {
    survey.terms.clear();
    survey.first = entry.index;
  }
  survey.last = entry.index;
  survey.terms.erase(survey.terms.lower_bound(entry.index), survey.terms.end());
  if (survey.terms.empty() || survey.terms.rbegin()->second != entry.term) {
    survey.terms[entry.index] = entry.term;
  }
  auto& changes = survey.conf_changes;
  while (!changes.empty() && changes.back().index >= entry.index) changes.pop_back();
  if (entry.type == raft::EntryType::kConfChange) changes.push_back(std::move(entry));
}

Result<> survey_record(const wal::Record& record, WalSurvey& survey) {
  if (record.type == wal::RecordType::kMetadata) {
    TRUSS_ASSIGN(survey.identity, wal::decode_identity(record.data));
  } else if (record.type == wal::RecordType::kState) {
    TRUSS_ASSIGN(survey.hard_state, raft::decode_hard_state(record.data));
  } else if (record.type == wal::RecordType::kSnapshot) {
    TRUSS_ASSIGN(const auto snapshot, wal::decode_snapshot_record(record.data));
    if (snapshot.mark.index > raft::Index{}) survey.snapshots.push_back(snapshot.mark);
  } else if (record.type == wal::RecordType::kEntry) {
    TRUSS_ASSIGN(raft::Entry entry, raft::decode_entry(record.data));
    survey_entry(std::move(entry), survey);
  }
  return {};
}

Result<> survey_segments(FileSystem& files, const std::string& wal_dir, WalSurvey& survey) {
  TRUSS_ASSIGN(const auto names, wal::list_segments(files, wal_dir));
  survey.has_first_segment = names.front().sequence == 0;
  std::vector<std::unique_ptr<File>> opened;
  std::vector<wal::SegmentSource> sources;
  for (const wal::SegmentName& name : names) {
    const std::string path = join_path(wal_dir, name.file_name());
    TRUSS_ASSIGN(opened.emplace_back(), files.open(path, {}));
    sources.push_back({path, opened.back().get()});
  }
  wal::LogReader reader(std::move(sources));
  for (wal::Record record;;) {
    TRUSS_ASSIGN(const bool more, reader.next(record));
    if (!more) return {};
    TRUSS_TRY(survey_record(record, survey));
  }
}

}  // namespace

std::optional<raft::Term> WalSurvey::term_of(raft::Index index) const {
  if (terms.empty() || index < first || index > last) return std::nullopt;
  return std::prev(terms.upper_bound(index))->second;
}

bool WalSurvey::is_complete() const {
  if (!intact || !has_first_segment || first > raft::Index(1)) return false;
  return std::ranges::all_of(snapshots, [this](const raft::SnapshotMark& mark) {
    // A restore writes one membership change for each member, and then a snapshot.
    const std::uint64_t count = mark.index.value();
    const bool restored =
        count <= conf_changes.size() && conf_changes[count - 1].index == mark.index;
    return !restored && term_of(mark.index) == mark.term;
  });
}

WalSurvey survey_wal(FileSystem& files, const std::string& wal_dir) {
  WalSurvey survey;
  const Result<> read = survey_segments(files, wal_dir, survey);
  survey.intact = survey.identity && (read || wal::is_torn(read.error()));
  return survey;
}

}  // namespace truss::server
