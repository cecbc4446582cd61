#include "truss/recovery/lost_data.h"

#include <algorithm>
#include <sstream>

#include "truss/cluster/revision_bump.h"
#include "truss/common/coding.h"
#include "truss/common/crc32c.h"
#include "truss/common/file_writes.h"
#include "truss/common/join.h"
#include "truss/common/own_files.h"
#include "truss/common/visible_text.h"
#include "truss/raft/codec.h"
#include "truss/recovery/settings.h"
#include "truss/wal/sync_record.h"

namespace truss::recovery {

namespace {

/// The marker file records a loss of data across restarts. Its kinds are "wiped" (the member
/// bootstrapped again after losing its directory), "behind" (the log may lack acknowledged entries)
/// and "contested" (an unknown member has the cluster ID of this sole voter). "Stranded" entries
/// are the intact ones after a gap.
constexpr std::uint64_t kMaxMarkerBytes = 4096;

/// The file holds a CRC-32C, and a raft message with `required_end` and the entries.
Result<> save_stranded_entries(FileSystem& files, const Settings& config,
                               raft::SnapshotMark required_end, std::vector<raft::Entry> entries) {
  raft::Message message;
  message.index = required_end.index;
  message.log_term = required_end.term;
  message.entries = std::move(entries);
  std::string bytes(sizeof(std::uint32_t), '\0');
  raft::encode(message, raft::MessageForm::k36, bytes);
  store_le(bytes.data(), crc32c(ByteView(bytes).substr(sizeof(std::uint32_t))));
  return replace_file(files, config.dir().stranded_entries(), bytes);
}

}  // namespace

std::string lost_data_advice(const Settings& config, raft::NodeId id) {
  return "member " + id_text(id) + " has already been bootstrapped, but " + config.data_dir +
         " lacks its data, so the member must not vote. Check --data-dir. If the data is lost, "
         "replace the member (see docs/guides/membership.md): run `etcdctl member remove " +
         id_text(id) + "` and `etcdctl member add " + config.name +
         " --learner --peer-urls=" + join_words(config.advertise_peer_urls, ",") +
         "`, start the member on an empty directory with --initial-cluster-state=existing, and "
         "then promote it. Alternatively, " +
         (config.initial_cluster.size() <= 1 ? "add the other members to --initial-cluster, and "
                                             : "") +
         "restart the member on an empty directory with --rejoin";
}

std::string last_copy_advice(const Settings& config) {
  std::vector<std::string> members;
  for (const std::string& url : config.advertise_peer_urls)
    members.push_back(config.name + "=" + url);
  return "to start a new cluster from this data, copy the directory as a backup, run `walctl "
         "reset-members --initial-cluster " +
         join_words(members, ",") +
         (config.wal_dir.empty() ? "" : " --wal-dir " + shell_word(config.wal_dir)) + " " +
         shell_word(config.data_dir) +
         "`, and start the member without --force-new-cluster (see "
         "docs/guides/disaster-recovery.md)";
}

std::string lost_entries_text(raft::Index end, std::span<const raft::Entry> stranded,
                              raft::Index last) {
  const std::uint64_t first = end.value() + 1;
  const std::uint64_t through = stranded.empty() ? last.value() : stranded[0].index.value() - 1;
  if (through <= first) return "entry " + std::to_string(first) + " is lost";
  return "entries " + std::to_string(first) + " to " + std::to_string(through) + " are lost";
}

std::string give_up_advice(const Settings& config) {
  return "restore a backup, or give up the lost entries and all later ones: copy " +
         config.data_dir +
         ", and start this member once with its usual flags and --force-new-cluster " +
         cluster::kRevisionBumpFlags;
}

/// The file holds `KIND LEADER INDEX END-INDEX END-TERM` in hexadecimal, or is empty for a
/// wiped directory. A file from an earlier release lacks the last two fields.
Result<std::optional<LostData>> load_lost_data(FileSystem& files, const Settings& config) {
  const auto text = read_file(files, config.dir().lost_data(), kMaxMarkerBytes);
  if (!text && text.error().code == Code::kNotFound) return std::nullopt;
  // A file of this size is corrupt, so it is treated like any other unreadable marker.
  if (!text && text.error().code == Code::kResourceExhausted && text.error().sys_errno == 0) {
    return LostData{LostData::Kind::kBehind};
  }
  if (!text) return Unexpected(text.error());
  // A wiped directory has no stranded entries, so an empty marker next to them was truncated.
  if (text->empty() && !exists(files, config.dir().stranded_entries())) return LostData{};
  // An unreadable marker must not make --rejoin discard the directory, so it also means "behind".
  std::istringstream fields(*text);
  std::string kind;
  std::uint64_t leader = 0;
  std::uint64_t index = 0;
  std::uint64_t end_index = 0;
  std::uint64_t end_term = 0;
  fields >> kind >> std::hex >> leader >> index >> end_index >> end_term;
  LostData loss{kind == "contested" ? LostData::Kind::kContested : LostData::Kind::kBehind,
                raft::NodeId(leader), raft::Index(index)};
  if (fields && end_term != 0) loss.required_end = {raft::Index(end_index), raft::Term(end_term)};
  return loss;
}

Result<> save_lost_data(FileSystem& files, const Settings& config, const LostData& loss) {
  const std::string stranded = config.dir().stranded_entries();
  std::string text;
  if (loss.kind != LostData::Kind::kWiped) {
    // The file of stranded entries distinguishes a truncated marker from an empty, "wiped" one.
    if (!exists(files, stranded)) TRUSS_TRY(replace_file(files, stranded, {}));
    text = (loss.kind == LostData::Kind::kBehind ? "behind " : "contested ") +
           id_text(loss.leader) + " " + id_text(loss.index.value()) + " " +
           id_text(loss.required_end.index.value()) + " " +
           id_text(loss.required_end.term.value()) + "\n";
  } else if (exists(files, stranded)) {
    TRUSS_TRY(files.remove(stranded));
    TRUSS_TRY(files.sync_dir(parent_path(stranded)));
  }
  return replace_file(files, config.dir().lost_data(), text);
}

Result<> record_lost_entries(FileSystem& files, const Settings& config,
                             raft::SnapshotMark required_end, std::vector<raft::Entry> stranded) {
  TRUSS_ASSIGN(const auto earlier, load_lost_data(files, config));
  if (earlier && earlier->kind == LostData::Kind::kWiped) return {};
  LostData loss{.kind = LostData::Kind::kBehind, .required_end = required_end};
  // Keep the earlier record, unless the new required end is unknown or is later.
  if (earlier && earlier->kind == loss.kind && loss.has_required_end() &&
      !(earlier->has_required_end() && wal::is_behind(earlier->required_end, required_end))) {
    loss = *earlier;
  }
  if (loss.is_exact() && loss.leader == raft::kNoNode) {
    // No leader has changed the log since the earlier loss, so both lists belong to the same log.
    std::ranges::move(load_stranded_entries(files, config, loss.required_end),
                      std::back_inserter(stranded));
    std::ranges::sort(stranded, {}, &raft::Entry::index);
    const auto same_index = [](const auto& a, const auto& b) { return a.index == b.index; };
    stranded.erase(std::unique(stranded.begin(), stranded.end(), same_index), stranded.end());
    TRUSS_TRY(save_stranded_entries(files, config, loss.required_end, std::move(stranded)));
  }
  return save_lost_data(files, config, loss);
}

std::vector<raft::Entry> load_stranded_entries(FileSystem& files, const Settings& config,
                                               raft::SnapshotMark required_end) {
  const auto bytes = read_file(files, config.dir().stranded_entries());
  if (!bytes || bytes->size() < sizeof(std::uint32_t)) return {};
  const ByteView body = ByteView(*bytes).substr(sizeof(std::uint32_t));
  if (load_le<std::uint32_t>(bytes->data()) != crc32c(body)) return {};
  auto message = raft::decode_message(body);
  if (!message || raft::SnapshotMark{message->index, message->log_term} != required_end) return {};
  return std::move(message->entries);
}

Result<> clear_lost_data(FileSystem& files, const Settings& config) {
  const std::string path = config.dir().lost_data();
  if (!exists(files, path)) return {};
  (void)files.remove(config.dir().stranded_entries());
  TRUSS_TRY(files.remove(path));
  return files.sync_dir(parent_path(path));
}

}  // namespace truss::recovery
