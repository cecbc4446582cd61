#include "truss/recovery/wal_survey.h"

#include <algorithm>

#include "truss/apply/log_request.h"
#include "truss/cluster/membership.h"
#include "truss/common/zeros.h"
#include "truss/raft/codec.h"
#include "truss/recovery/settings.h"
#include "truss/wal/log_reader.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/segment.h"
#include "truss/wal/sense.h"

namespace truss::recovery {
namespace {

using Subject = WalSurvey::Subject;

template <class... Kinds>
bool is_request_of(const LogRequest& request) {
  return (std::holds_alternative<Kinds>(request.op) || ...);
}

Subject subject_of(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kNormal) return Subject::kCluster;
  if (entry.data.empty()) return Subject::kNone;
  // A member ends rather than apply an entry that it cannot decode.
  const LogRequest request = decode_log_request(entry.data.view()).value_or(LogRequest());
  if (is_request_of<mvcc::PutRequest, mvcc::DeleteRangeRequest, mvcc::TxnRequest, DeepTxn,
                    CompactionRequest>(request)) {
    return Subject::kNone;
  }
  if (is_request_of<LeaseGrantRequest, LeaseRevokeRequest, LeaseCheckpointRequest>(request)) {
    return Subject::kLeases;
  }
  return is_request_of<auth::Request>(request) ? Subject::kAuth : Subject::kCluster;
}

Subject subject_of(schema::BucketId bucket) {
  using enum schema::BucketId;
  if (bucket == kLease) return Subject::kLeases;
  const bool of_auth = bucket == kAuth || bucket == kAuthRoles || bucket == kAuthUsers;
  return of_auth ? Subject::kAuth : Subject::kCluster;
}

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
  survey.subjects.erase(survey.subjects.lower_bound(entry.index), survey.subjects.end());
  if (const Subject subject = subject_of(entry); subject != Subject::kNone) {
    survey.subjects[entry.index] = subject;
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

/// The CRC does not cover the type of a record, so only its meaning reveals a wrong type. Such a
/// record makes the WAL corrupt, but the survey continues if it can restore the type.
Result<> survey_records(wal::LogReader& reader, WalSurvey& survey) {
  wal::inspect::Sense sense;
  Result<> outcome;
  std::uint64_t position = 0;
  for (wal::Record record;;) {
    const Result<bool> more = reader.next(record);
    if (!more && outcome) return Unexpected(more.error());
    if (!more || !*more) return outcome;
    position = reader.place().offset == 0 ? 0 : position + 1;
    // The order is not checked, because early etcd 3.4 commits a snapshot before recording it.
    sense.hole();
    if (std::string why = sense.take(record, position); !why.empty()) {
      outcome = fail(Code::kCorruption, std::move(why));
      record.type = wal::inspect::type_by_payload(record.data, position).value_or(record.type);
      if (!sense.take(record, position).empty()) return outcome;
    }
    TRUSS_TRY(survey_record(record, survey));
  }
}

bool lacks_synced(const WalSurvey& survey, const wal::SyncRecord& synced) {
  raft::SnapshotMark last{survey.last, survey.term_of(survey.last).value_or(raft::Term())};
  for (const raft::SnapshotMark& mark : survey.snapshots) {
    if (wal::is_behind(last, mark)) last = mark;
  }
  const raft::HardState& state = survey.hard_state;
  const bool lost_vote = synced.state.vote != raft::kNoNode && synced.state.vote != state.vote;
  return wal::is_behind(last, synced.log.last()) || synced.state.term > state.term ||
         (synced.state.term == state.term && lost_vote);
}

/// Corruption in the middle of the last segment can look like the end of the WAL.
bool has_synced_hole(FileSystem& files, const std::string& wal_dir) {
  const auto hole = wal::find_hole(files, wal_dir).value_or(std::nullopt);
  return hole && hole->synced;
}

Result<> survey_segments(FileSystem& files, const std::string& wal_dir, WalSurvey& survey) {
  TRUSS_ASSIGN(const auto names, wal::list_segments(files, wal_dir));
  survey.has_first_segment = names.front().sequence == 0;
  survey.oldest_start = names.front().first_index;
  std::vector<std::unique_ptr<File>> opened;
  std::vector<wal::SegmentSource> sources;
  for (const wal::SegmentName& name : names) {
    const std::string path = join_path(wal_dir, name.file_name());
    TRUSS_ASSIGN(opened.emplace_back(), files.open(path, {}));
    sources.push_back({path, opened.back().get()});
  }
  wal::LogReader reader(std::move(sources));
  TRUSS_TRY(survey_records(reader, survey));
  // The reader takes zeros at the start of the oldest segment for the end of an empty one.
  std::string head(8, '\0');
  TRUSS_TRY(opened.front()->pread(head, 0));
  if (all_zero(head)) return fail(Code::kCorruption, "the oldest segment begins with zeros");
  return {};
}

}  // namespace

std::optional<raft::Term> WalSurvey::term_of(raft::Index index) const {
  if (terms.empty() || index < first || index > last) return std::nullopt;
  return std::prev(terms.upper_bound(index))->second;
}

bool WalSurvey::is_complete() const {
  if (!intact || !has_first_segment || first > raft::Index(1)) return false;
  return std::ranges::all_of(snapshots, [this](const raft::SnapshotMark& mark) {
    const bool restored = cluster::has_only_changes_through(conf_changes, mark.index);
    return !restored && term_of(mark.index) == mark.term;
  });
}

bool WalSurvey::leaves_unchanged(schema::BucketId bucket, raft::Index older,
                                 raft::SnapshotMark newer) const {
  const auto term = term_of(newer.index);
  if (bucket == schema::BucketId::kMeta || !term || first > older + 1) return false;
  if (newer.term == raft::Term() ? newer.index > hard_state.commit : newer.term != *term)
    return false;
  // A received snapshot may have overtaken entries that were never committed.
  const auto overtakes = [&](raft::SnapshotMark mark) {
    return mark.index > older && term_of(mark.index) != mark.term;
  };
  return std::ranges::none_of(snapshots, overtakes) &&
         std::none_of(subjects.upper_bound(older), subjects.upper_bound(newer.index),
                      [bucket](const auto& entry) { return entry.second == subject_of(bucket); });
}

WalSurvey survey_wal(FileSystem& files, const std::string& wal_dir) {
  return survey_wal(files, wal_dir, wal::read_sync_record(files, wal_dir));
}

WalSurvey survey_wal(FileSystem& files, const std::string& wal_dir,
                     const std::optional<wal::SyncRecord>& synced) {
  WalSurvey survey;
  const Result<> read = survey_segments(files, wal_dir, survey);
  survey.intact =
      survey.identity && (read || wal::is_torn(read.error())) &&
      !(synced && synced->identity == survey.identity && lacks_synced(survey, *synced)) &&
      !has_synced_hole(files, wal_dir);
  // The start of the oldest segment is corrupt. A repair of the database needs the IDs.
  if (!survey.identity && synced && wal::has_wal(files, wal_dir))
    survey.identity = synced->identity;
  return survey;
}

}  // namespace truss::recovery
