#include "truss/server/lost_data.h"

#include "members/paths.h"

namespace truss::server {

namespace {

std::string comma_separated(const std::vector<std::string>& urls) {
  std::string out;
  for (const std::string& url : urls) out += (out.empty() ? "" : ",") + url;
  return out;
}

}  // namespace

std::string lost_data_advice(const Config& config, raft::NodeId id) {
  return "member " + id_text(id) + " has already been bootstrapped, but " + config.data_dir +
         " lacks its data, so the member must not vote; check --data-dir; if the data is lost, "
         "restart the member on an empty directory with --rejoin, or run `etcdctl member remove " +
         id_text(id) + "` and `etcdctl member add " + config.name +
         " --peer-urls=" + comma_separated(config.advertise_peer_urls) +
         "` and restart it on an empty directory with --initial-cluster-state=existing";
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

}  // namespace truss::server
