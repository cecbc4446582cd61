#include "truss/archive/object_header.h"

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
constexpr auto kObjectHeaderLayout = [](auto& header, auto& visit) {
  visit(1, header.id.kind);
  visit(2, header.id.timeline);
  visit(3, header.id.number);
  visit(4, header.timeline_uid);
  visit(5, header.cluster_id);
  visit(6, header.revision);
  visit(7, header.time);
  visit(8, header.key_id);
  visit(9, header.sealed_key);
  visit(10, header.access);
  visit(11, header.changed_bytes);
  visit(12, header.revision_before);
  visit(13, header.previous);
  visit(14, header.revision_digests);
  visit(15, header.raft_term);
  visit(16, header.raft_index);
  visit(17, header.compact_revision);
  visit(18, header.db_bytes);
  visit(19, header.reason);
  visit(20, header.metadata_digests);
  visit(21, header.steady_time);
  visit(22, header.epoch);
  visit(23, header.epoch_start);
  visit(24, header.clock_step_ms);
  visit(25, header.writer);
  visit(26, header.interval_ms);
  visit(27, header.writer_state);
  visit(28, header.unfenced);
  visit(29, header.alert);
  visit(30, header.fingerprint);
  visit(31, header.origin);
  visit(32, header.site);
  visit(33, header.state_checkpoint);
  visit(34, header.first_timeline);
  visit(35, header.unconfirmed);
  visit(36, header.held);
  visit(37, header.withdrawn_after);
  visit(38, header.surplus);
  visit(39, header.keep_ms);
  visit(40, header.keep_base_backups);
  visit(41, header.earlier_base_backups);
  visit(42, header.adjoins);
  visit(43, header.access_since);
  visit(44, header.cluster_replaced);
  visit(45, header.access_revision);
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
bool is_plausible(const ObjectHeader& header) {
  constexpr std::int64_t kMaxRevision = INT64_MAX / 4 * 3;  // A restore must be able to add to it.
  return header.revision_before >= 0 && header.revision_before <= header.revision &&
         header.revision <= kMaxRevision && is_valid_time(header.time) &&
         is_valid_time(header.steady_time) && is_valid_time(header.epoch_start) &&
         header.epoch <=
             header.id.number + (header.id.kind == ObjectKind::kBaseBackup ? UINT32_MAX : 0) &&
         header.clock_step_ms >= -kMaxMs && header.clock_step_ms <= kMaxMs &&
         header.revision_digests.size() % kShortDigestBytes == 0 &&
         header.metadata_digests.size() % kShortDigestBytes == 0;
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

std::string withdrawal_text(const ObjectHeader& end) {
  return "the archiver has withdrawn the revisions after " + std::to_string(end.withdrawn_after) +
         " in timeline " + std::to_string(end.id.timeline) +
         ", because they may mix the histories from before and after a restore of the cluster";
}

std::string encode_header(const ObjectHeader& header) {
  return encode_proto(header, kObjectHeaderLayout);
}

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

Result<ObjectHeader> decode_header(ByteView bytes) {
  auto header = decode_proto<ObjectHeader>(bytes, kObjectHeaderLayout);
  // Release 0.3 had only one clock.
  if (header && header->steady_time == Time()) header->steady_time = header->time;
  if (header && is_plausible(*header)) return *std::move(header);
  return fail(Code::kCorruption, "the file header cannot be decoded");
}

}  // namespace truss::archive
