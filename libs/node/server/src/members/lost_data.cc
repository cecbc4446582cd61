#include "truss/server/lost_data.h"

#include <sstream>

#include "members/paths.h"
#include "truss/server/vocabulary.h"

namespace truss::server {

namespace {

constexpr std::uint64_t kMaxMarkerBytes = 4096;

std::string comma_separated(const std::vector<std::string>& urls) {
  std::string out;
  for (const std::string& url : urls) out += (out.empty() ? "" : ",") + url;
  return out;
}

}  // namespace

std::string lost_data_advice(const Config& config, raft::NodeId id) {
  return "member " + id_text(id) + " has already been bootstrapped, but " + config.data_dir +
         " lacks its data, so the member must not vote. Check --data-dir. If the data is lost, "
         "replace the member (see docs/guides/membership.md): run `etcdctl member remove " +
         id_text(id) + "` and `etcdctl member add " + config.name +
         " --learner --peer-urls=" + comma_separated(config.advertise_peer_urls) +
         "`, start the member on an empty directory with --initial-cluster-state=existing, and "
         "then promote it. Alternatively, restart the member on an empty directory with --rejoin";
}

std::string last_copy_advice(const Config& config) {
  std::vector<std::string> members;
  for (const std::string& url : config.advertise_peer_urls)
    members.push_back(config.name + "=" + url);
  return "to start a new cluster from this data, copy the directory as a backup, run `walctl "
         "remember --members " +
         comma_separated(members) + (config.wal_dir.empty() ? "" : " --wal-dir " + config.wal_dir) +
         " " + config.data_dir +
         "`, and start the member without --force-new-cluster (see "
         "docs/guides/disaster-recovery.md)";
}

std::string lost_data_mark(const Config& config) {
  return join_path(DataDir(config).member, "lost-data");
}

/// The file holds `behind LEADER INDEX` in hexadecimal, or is empty for a wiped directory.
Result<std::optional<LostData>> load_lost_data(FileSystem& files, const Config& config) {
  const auto text = read_file(files, lost_data_mark(config), kMaxMarkerBytes);
  if (!text && text.error().code == Code::kNotFound) return std::nullopt;
  if (!text) return Unexpected(text.error());
  if (text->empty()) return LostData{};
  // An unreadable marker must not make --rejoin discard the directory, so it also means "behind".
  std::istringstream fields(*text);
  std::string kind;
  std::uint64_t leader = 0;
  std::uint64_t index = 0;
  fields >> kind >> std::hex >> leader >> index;
  return LostData{LostData::Kind::kBehind, raft::NodeId(leader), raft::Index(index)};
}

Result<> save_lost_data(FileSystem& files, const Config& config, const LostData& loss) {
  const std::string path = lost_data_mark(config);
  const std::string temporary = path + ".tmp";
  TRUSS_ASSIGN(const auto file,
               files.open(temporary, {.write = true, .create = true, .truncate = true}));
  if (loss.kind == LostData::Kind::kBehind) {
    TRUSS_TRY(file->pwrite(
        "behind " + id_text(loss.leader) + " " + id_text(loss.index.value()) + "\n", 0));
  }
  TRUSS_TRY(file->sync());
  TRUSS_TRY(files.rename(temporary, path));
  return files.sync_dir(parent_path(path));
}

Result<> clear_lost_data(FileSystem& files, const Config& config) {
  const std::string path = lost_data_mark(config);
  if (!exists(files, path)) return {};
  TRUSS_TRY(files.remove(path));
  return files.sync_dir(parent_path(path));
}

}  // namespace truss::server
