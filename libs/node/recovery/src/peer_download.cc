#include "peer_download.h"

#include <future>

#include "truss/common/await.h"
#include "truss/recovery/peer_poll.h"
#include "truss/recovery/received_snapshot.h"
#include "truss/snap/image.h"

namespace truss::recovery {
namespace {

Result<RecordSource> download_from(const Member& peer, const std::string& url,
                                   const RepairPeers& peers, const Services& env,
                                   const std::string& path) {
  TRUSS_TRY(env.download_database(url, peers.cluster, path));
  peers.peer_rpc.counts().fetched_bytes += env.files.stat(path).value_or(FileInfo()).size;
  auto source =
      open_downloaded_database(peers.peer_rpc, env.files, path, "member " + id_text(peer.id));
  if (source) source->peer.client_urls = {url};
  return source;
}

/// The peers' own list has the client URLs, which the damaged data directory may lack.
std::vector<Member> listed_peers(const RepairPeers& peers, const Services& env) {
  using Poll = PeerPoll<cluster::PeerMembers>;
  std::promise<std::vector<Result<cluster::PeerMembers>>> promise;
  auto lists = promise.get_future();
  Poll::begin(
      peers.members,
      [&queries = env.queries, timeout = peers.pin_timeout](const std::string& url,
                                                            Poll::Answer answer) {
        queries.members(url, timeout, std::move(answer));
      },
      [done = std::move(promise)](auto all) mutable { done.set_value(std::move(all)); },
      [cluster = peers.cluster](const auto& list) { return list && list->cluster == cluster; });
  for (auto& list : await(peers.peer_rpc.executor(), std::move(lists))) {
    if (!list || list->cluster != peers.cluster) continue;
    std::erase_if(list->members, [&](const Member& member) { return member.id == peers.self; });
    return std::move(list->members);
  }
  return {};
}

}  // namespace

Result<RecordSource> open_downloaded_database(PeerRpcService& peer_rpc, FileSystem& files,
                                              const std::string& path, const std::string& name) {
  TRUSS_ASSIGN(const snap::ImageInfo image, snap::verify_image(files, path));
  if (!image.hashed) return fail(Code::kCorruption, "the database from " + name + " is incomplete");
  TRUSS_TRY(verify_received(files, path));
  const auto views = DatabaseView::of_file(files, path);
  if (views.empty()) return fail(Code::kCorruption, "the database from " + name + " is unusable");
  return local_source(peer_rpc, name, views.front());
}

Result<RecordSource> download_peer_database(const RepairPeers& peers, const Services& environment,
                                            const std::string& path) {
  Error error{Code::kUnavailable, "no other member has a known client URL"};
  if (!environment.download_database) return Unexpected(error);
  for (const Member& peer : listed_peers(peers, environment)) {
    for (const std::string& url : peer.client_urls) {
      auto source = download_from(peer, url, peers, environment, path);
      if (source) return source;
      error = std::move(source).error();
    }
  }
  return Unexpected(error);
}

}  // namespace truss::recovery
