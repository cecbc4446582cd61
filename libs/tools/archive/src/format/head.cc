#include "truss/archive/head.h"

#include <algorithm>

#include "format/crypto.h"
#include "truss/common/message.h"
#include "truss/common/parse_number.h"

namespace truss::archive {
namespace {

constexpr ByteView kTimelinePrefix = "timeline-";

std::string padded(std::uint64_t number, std::size_t width) {
  const std::string digits = std::to_string(number);
  return std::string(width - std::min(width, digits.size()), '0') + digits;
}

/// Format: these field numbers are stored, so their meaning must never change.
constexpr auto kHeadLayout = [](auto& head, auto& visit) {
  visit(1, head.id.kind);
  visit(2, head.id.timeline);
  visit(3, head.id.number);
  visit(4, head.timeline_uid);
  visit(5, head.cluster_id);
  visit(6, head.revision);
  visit(7, head.time);
  visit(8, head.key_id);
  visit(9, head.sealed_key);
  visit(10, head.access);
  visit(11, head.changed_bytes);
  visit(12, head.revision_before);
  visit(13, head.previous);
  visit(14, head.revision_digests);
  visit(15, head.raft_term);
  visit(16, head.raft_index);
  visit(17, head.compact_revision);
  visit(18, head.db_bytes);
  visit(19, head.reason);
  visit(20, head.metadata_digests);
  visit(21, head.steady_time);
  visit(22, head.epoch);
  visit(23, head.epoch_start);
  visit(24, head.clock_step_ms);
  visit(25, head.writer);
  visit(26, head.interval_ms);
  visit(27, head.writer_state);
  visit(28, head.unfenced);
  visit(29, head.alert);
  visit(30, head.fingerprint);
  visit(31, head.origin);
  visit(32, head.site);
  visit(33, head.state_checkpoint);
  visit(34, head.first_timeline);
  visit(35, head.unconfirmed);
  visit(36, head.held);
  visit(37, head.withdrawn_after);
  visit(38, head.surplus);
  visit(39, head.keep_ms);
  visit(40, head.keep_base_backups);
  visit(41, head.earlier_base_backups);
  visit(42, head.adjoins);
};

constexpr auto kBaseBackupTimeLayout = [](auto& base_backup, auto& field) {
  field.required(1, base_backup.id.timeline);
  field.required(2, base_backup.id.number);
  field.required(3, base_backup.time);
  field.required(4, base_backup.steady_time);
};

constexpr std::int64_t kMaxMs = std::int64_t{1} << 43;  // The year 2248, which fits in nanoseconds.

bool is_valid_time(Time time) {
  return time >= Time() && time.time_since_epoch().count() <= kMaxMs;
}

/// Checks the ranges of a decoded header. `epoch` is the number of a segment, which for a segment
/// cannot be later than its own. `revision_digests` and `metadata_digests` are concatenated
/// digests.
bool is_plausible(const Head& head) {
  constexpr std::int64_t kMaxRevision = INT64_MAX / 4 * 3;  // A restore must be able to add to it.
  return head.revision_before >= 0 && head.revision_before <= head.revision &&
         head.revision <= kMaxRevision && is_valid_time(head.time) &&
         is_valid_time(head.steady_time) && is_valid_time(head.epoch_start) &&
         head.epoch <=
             head.id.number + (head.id.kind == ObjectKind::kBaseBackup ? UINT32_MAX : 0) &&
         head.clock_step_ms >= -kMaxMs && head.clock_step_ms <= kMaxMs &&
         head.revision_digests.size() % kShortDigestBytes == 0 &&
         head.metadata_digests.size() % kShortDigestBytes == 0;
}

}  // namespace

std::string timeline_directory(std::uint64_t timeline) {
  return std::string(kTimelinePrefix) + padded(timeline, 6);
}

std::string ObjectId::name() const {
  return timeline_directory(timeline) + "/" + padded(number, 10) +
         (kind == ObjectKind::kBaseBackup ? ".base" : ".seg");
}

std::optional<std::uint64_t> parse_timeline_directory(const std::string& name) {
  if (!name.starts_with(kTimelinePrefix)) return std::nullopt;
  const std::uint64_t timeline =
      leading_number<std::uint32_t>(ByteView(name).substr(kTimelinePrefix.size())).value_or(0);
  if (timeline == 0 || timeline_directory(timeline) != name) return std::nullopt;
  return timeline;
}

std::optional<ObjectId> parse_object_name(std::uint64_t timeline, const std::string& name) {
  const ObjectId id{timeline, leading_number<std::uint32_t>(name).value_or(0),
                    name.ends_with(".base") ? ObjectKind::kBaseBackup : ObjectKind::kSegment};
  if (id.number == 0 || id.name() != timeline_directory(timeline) + "/" + name) return std::nullopt;
  return id;
}

std::string withdrawal_text(const Head& end) {
  return "the archiver has withdrawn the revisions after " + std::to_string(end.withdrawn_after) +
         " in timeline " + std::to_string(end.id.timeline) +
         ", because they may mix the histories from before and after a restore of the cluster";
}

std::string encode_head(const Head& head) { return encode_proto(head, kHeadLayout); }

std::string encode_base_backup_times(const BaseBackupTimes& times) {
  return encode_proto(times,
                      [](auto& list, auto& field) { field(1, list, kBaseBackupTimeLayout); });
}

BaseBackupTimes decode_base_backup_times(ByteView bytes) {
  // These defaults make an entry that lacks a time invalid.
  const BaseBackupTime undated{{.kind = ObjectKind::kBaseBackup}, Time::max(), Time::max()};
  const auto entries = decode_proto<std::vector<ByteView>>(bytes, kSingleField);
  BaseBackupTimes times;
  for (const ByteView entry : entries.value_or(std::vector<ByteView>())) {
    if (times.size() == kMaxBaseBackupTimes) break;
    const auto base_backup = decode_proto(entry, kBaseBackupTimeLayout, undated);
    if (base_backup && is_valid_time(base_backup->time) && is_valid_time(base_backup->steady_time))
      times.push_back(*base_backup);
  }
  return times;
}

Result<Head> decode_head(ByteView bytes) {
  auto head = decode_proto<Head>(bytes, kHeadLayout);
  // Release 0.3 had only one clock.
  if (head && head->steady_time == Time()) head->steady_time = head->time;
  if (head && is_plausible(*head)) return *std::move(head);
  return fail(Code::kCorruption, "the file header cannot be decoded");
}

}  // namespace truss::archive
