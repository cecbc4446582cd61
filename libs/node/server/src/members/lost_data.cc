#include "truss/server/lost_data.h"

#include "members/paths.h"

namespace truss::server {

std::string lost_data_advice(const Config& config, raft::NodeId id) {
  std::string urls;
  for (const std::string& url : config.advertise_peer_urls) urls += (urls.empty() ? "" : ",") + url;
  return "member " + id_text(id) + " has already been bootstrapped, but " + config.data_dir +
         " lacks its data, so it must not vote; if that is the right directory, start it on an "
         "empty one with --rejoin, or run `etcdctl member remove " +
         id_text(id) + "` and `etcdctl member add " + config.name + " --peer-urls=" + urls +
         "` and start it on an empty one with --initial-cluster-state=existing";
}

std::string lost_data_mark(const Config& config) {
  return join_path(DataDir(config).member, "lost-data");
}

}  // namespace truss::server
