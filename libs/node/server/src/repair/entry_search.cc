#include "repair/entry_search.h"

#include <algorithm>
#include <memory>

#include "consensus/log_gap.h"
#include "truss/wal/sync_record.h"

namespace truss::server {
namespace {

constexpr int kEntrySearchTimeouts = 10;

Result<std::string> respond_from(const IncompleteLog& log, const std::string& body) {
  TRUSS_ASSIGN(const EntryRequest request, EntryRequest::decode(body));
  return EntryResponse{entries_for(request, raft::MemoryStorage(), log.entries, log.floor),
                       log.floor, true}
      .encode();
}

/// Advances `gap` over the entries that `peer` has. Returns whether the member can catch up.
bool can_catch_up_from(const Member& peer, const IncompleteLog& log, LogGap& gap, RepairDesk& desk,
                       Duration timeout) {
  do {
    const auto body = desk.ask(
        peer, {ClusterId(log.identity.cluster_id), kLostEntriesTopic, gap.request().encode()},
        timeout);
    const auto response = body ? EntryResponse::decode(*body) : Unexpected(body.error());
    gap.note_response(peer.id, response);
    // etcd does not respond to such requests, but it resends the entries when it leads.
    if (!response) return response.error().code == Code::kNotFound;
    if (!response->has_lost && !wal::is_behind(response->last, log.floor)) return true;
    const std::vector<raft::Entry> run = gap.continuation(response->entries);
    if (run.empty()) return false;
    gap.advance({run.back().index, run.back().term});
  } while (!gap.is_closed());
  return true;
}

std::optional<std::string> search_for_entries(const IncompleteLog& log, const Config& config,
                                              Clock& clock, RepairDesk& desk) {
  LogGap gap(log.identity.node_id, log.end, log.floor, log.entries);
  raft::ConfState conf;
  for (const Member& m : log.members) (m.is_learner ? conf.learners : conf.voters).push_back(m.id);
  const auto helps = [&](const Member& peer) {
    return peer.id != log.identity.node_id &&
           can_catch_up_from(peer, log, gap, desk, config.election_timeout);
  };
  const Duration patience = kEntrySearchTimeouts * config.election_timeout;
  MonoTime until = clock.now() + patience;
  for (bool complete = false;; desk.sleep(config.heartbeat_interval)) {
    if (std::ranges::any_of(log.members, helps)) return std::nullopt;
    if (!complete && gap.have_all_responded(conf)) {
      complete = true;
      until = clock.now() + patience;
    }
    if (complete && (gap.is_uncommitted(conf) || !gap.has_no_copy(conf))) return std::nullopt;
    if (clock.now() >= until) return complete ? std::optional(gap.describe()) : std::nullopt;
  }
}

}  // namespace

Result<std::optional<std::string>> find_entries_without_copy(IncompleteLog log,
                                                             const Config& config, Clock& clock,
                                                             RepairDesk& desk) {
  const auto shared = std::make_shared<const IncompleteLog>(std::move(log));
  desk.handle(kLostEntriesTopic, [shared](const std::string& body, RepairDesk::Reply reply) {
    reply(respond_from(*shared, body));
  });
  TRUSS_TRY(desk.open_early(ClusterId(shared->identity.cluster_id)));
  return search_for_entries(*shared, config, clock, desk);
}

}  // namespace truss::server
