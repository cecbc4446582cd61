#include "truss/recovery/record_sources.h"

#include <algorithm>

namespace truss::recovery {
namespace {

using DatabaseReply = absl::AnyInvocable<void(Result<DatabaseResponse>)>;

/// Sends one repair request to a peer (the donor). `done` runs on the PeerRpcService's executor.
void query_donor(const RepairPeers& peers, const Member& peer, DatabaseRequest request,
                 DatabaseReply done) {
  request.requester = peers.self.value();
  const bool reads = request.kind == DatabaseRequest::Kind::kRead;
  peers.peer_rpc.ask(peer, {peers.cluster, kDatabaseExtension, encode(request)},
                     reads ? peers.read_timeout : peers.pin_timeout,
                     [&executor = peers.peer_rpc.executor(),
                      done = std::move(done)](Result<std::string> body) mutable {
                       executor.post([body = std::move(body), done = std::move(done)]() mutable {
                         done(body.and_then(decode_database_response));
                       });
                     });
}

RecordSource peer_source(const RepairPeers& peers, const Member& peer, const DatabaseState& state) {
  const std::string name = peer.id == raft::kNoNode ? peer.name : id_text(peer.id);
  return {"member " + name, state,
          [peers, peer](const RecordQuery& query, RecordSource::Done done) {
            query_donor(peers, peer, {DatabaseRequest::Kind::kRead, 0, query},
                        [done = std::move(done)](Result<DatabaseResponse> response) mutable {
                          if (!response) return done(Unexpected(response.error()));
                          done(std::move(response->chunk));
                        });
          },
          peer};
}

/// Collects the responses to pin_peers(), and calls `done` after the last one.
struct OfferPoll {
  RepairPeers peers;
  absl::AnyInvocable<void(PeerOffers)> done;
  std::size_t waiting = 0;
  PeerOffers offers{};

  void note(const Member& peer, const Result<DatabaseResponse>& response) {
    if (!response) {
      ++(response.error().code == Code::kNotFound ? offers.unsupported : offers.unreachable);
    } else if (response->state) {
      offers.sources.push_back(peer_source(peers, peer, *response->state));
    }
    if (--waiting > 0) return;
    std::ranges::stable_sort(offers.sources, std::greater<>(),
                             [](const RecordSource& source) { return source.state.index; });
    done(std::move(offers));
  }
};

}  // namespace

RecordSource local_source(PeerRpcService& peer_rpc, std::string name,
                          std::shared_ptr<DatabaseView> view) {
  const DatabaseState state = view->state();
  return {std::move(name), state,
          [&peer_rpc, view = std::move(view)](const RecordQuery& query, RecordSource::Done done) {
            peer_rpc.executor().post(
                [view, query, done = std::move(done)]() mutable { done(view->read(query)); });
          }};
}

/// A source supplies a bucket other than `key` only for its own consistent index. If the WAL shows
/// that no entry between that index and the target's changes the bucket, the query asks for the
/// source's index instead. Key records never change, so they need no such help.
RecordSource bridged_by_wal(RecordSource source, std::function<const ReplayableWal&()> wal) {
  source.read = [read = std::move(source.read), own = source.state, wal = std::move(wal)](
                    RecordQuery query, RecordSource::Done done) {
    const auto [older, newer] = std::minmax(
        own, query.target, [](const auto& a, const auto& b) { return a.index < b.index; });
    if (query.bucket != schema::BucketId::kKey && older.index != newer.index &&
        wal().leaves_unchanged(query.bucket, raft::Index(older.index),
                               {raft::Index(newer.index), raft::Term(newer.term)})) {
      query.target.index = own.index;
    }
    read(query, std::move(done));
  };
  return source;
}

/// Asks each peer to "pin" its database: to keep its current state readable until release_peers().
void pin_peers(const RepairPeers& peers, absl::AnyInvocable<void(PeerOffers)> done) {
  if (peers.members.empty()) {
    return peers.peer_rpc.executor().post([done = std::move(done)]() mutable { done({}); });
  }
  const auto poll =
      std::make_shared<OfferPoll>(OfferPoll{peers, std::move(done), peers.members.size()});
  for (const Member& peer : peers.members) {
    query_donor(
        peers, peer, {DatabaseRequest::Kind::kPin},
        [poll, peer](const Result<DatabaseResponse>& response) { poll->note(peer, response); });
  }
}

void release_peers(const RepairPeers& peers) {
  for (const Member& peer : peers.members) {
    query_donor(peers, peer, {DatabaseRequest::Kind::kRelease}, [](const auto&) {});
  }
}

}  // namespace truss::recovery
