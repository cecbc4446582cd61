#include "entry_search.h"

#include <algorithm>
#include <memory>

#include "truss/cluster/membership.h"
#include "truss/recovery/log_gap.h"
#include "truss/wal/sync_record.h"

namespace truss::recovery {
namespace {

constexpr int kEntrySearchTimeouts = 10;

Result<std::string> respond_from(const wal::Salvage& log, const std::string& body) {
  TRUSS_ASSIGN(const EntryRequest request, EntryRequest::decode(body));
  return EntryResponse{entries_for(request, raft::MemoryStorage(), log.entries, log.last), log.last,
                       true}
      .encode();
}

/// Advances `gap` over the entries that `peer` has. Returns whether the member can catch up.
bool can_catch_up_from(const Member& peer, const wal::Salvage& log, LogGap& gap,
                       PeerRpcService& peer_rpc, Duration timeout) {
  do {
    const auto body = peer_rpc.ask(
        peer, {ClusterId(log.identity->cluster_id), kLostEntriesExtension, gap.request().encode()},
        timeout);
    const auto response = body ? EntryResponse::decode(*body) : Unexpected(body.error());
    gap.note_response(peer.id, response);
    // etcd does not respond to such requests, but it resends the entries when it leads.
    if (!response) return response.error().code == Code::kNotFound;
    if (!response->has_lost && !wal::is_behind(response->last, log.last)) return true;
    const std::vector<raft::Entry> run = gap.continuation(response->entries);
    if (run.empty()) return false;
    gap.advance({run.back().index, run.back().term});
  } while (!gap.is_closed());
  return true;
}

}  // namespace

/// Asks the peers for the entries that a corrupt WAL has lost after `end` (the gap). Returns a text
/// that names them if no voter has them and too few voters are intact to elect a leader. Returns
/// nullopt if the member can catch up, the entries were uncommitted, or a voter does not respond.
Result<std::optional<std::string>> find_entries_without_copy(
    const wal::Salvage& log, raft::SnapshotMark end, const std::vector<Member>& members,
    Duration patience, const Settings& config, Clock& clock, PeerRpcService& peer_rpc) {
  // The handler outlives this call, so it has its own copy of the log.
  peer_rpc.handle(kLostEntriesExtension, [own = std::make_shared<const wal::Salvage>(log)](
                                             const std::string& body, PeerRpcService::Reply reply) {
    reply(respond_from(*own, body));
  });
  TRUSS_TRY(peer_rpc.open_early(ClusterId(log.identity->cluster_id)));
  LogGap gap(log.identity->node_id, end, log.last, log.entries);
  const raft::ConfState conf = cluster::conf_state_of(members);
  const auto helps = [&](const Member& peer) {
    return peer.id != log.identity->node_id &&
           can_catch_up_from(peer, log, gap, peer_rpc, config.election_timeout);
  };
  const Duration search_time = kEntrySearchTimeouts * config.election_timeout;
  MonoTime until = clock.now() + std::max(patience, search_time);
  // Once all voters have responded (`complete`), the search continues for `search_time`.
  for (bool complete = false;; peer_rpc.sleep(config.heartbeat_interval)) {
    if (std::ranges::any_of(members, helps)) return std::nullopt;
    if (!complete && gap.have_all_responded(conf)) {
      complete = true;
      until = clock.now() + search_time;
    }
    if (complete && (gap.is_uncommitted(conf) || !gap.has_no_copy(conf))) return std::nullopt;
    if (clock.now() >= until) return complete ? std::optional(gap.describe()) : std::nullopt;
  }
}

}  // namespace truss::recovery
