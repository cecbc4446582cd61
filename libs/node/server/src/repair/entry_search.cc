#include "repair/entry_search.h"

#include <algorithm>
#include <map>
#include <memory>

#include "consensus/lost_entries.h"
#include "truss/raft/codec.h"
#include "truss/server/lost_data.h"
#include "truss/wal/sync_record.h"

namespace truss::server {
namespace {

constexpr int kEntrySearchTimeouts = 10;

Result<std::string> respond_from(const IncompleteLog& log, const std::string& body) {
  TRUSS_ASSIGN(const raft::Message request, raft::decode_message(body));
  raft::Message response;
  response.entries = entries_for(request, raft::MemoryStorage(), log.entries, log.floor);
  response.index = log.floor.index;
  response.log_term = log.floor.term;
  response.reject = true;
  return raft::encoded(response, raft::MessageForm::k36);
}

class EntrySearch {
 public:
  EntrySearch(const IncompleteLog& log, const Config& config, Clock& clock, RepairDesk& desk)
      : log_(log), config_(config), clock_(clock), desk_(desk), end_(log.end) {}

  std::optional<std::string> run() {
    const Duration patience = kEntrySearchTimeouts * config_.election_timeout;
    MonoTime until = clock_.now() + patience;
    for (bool complete = false;; desk_.sleep(config_.heartbeat_interval)) {
      const auto helps = [this](const Member& member) { return can_catch_up_from(member); };
      if (std::ranges::any_of(log_.members, helps)) return std::nullopt;
      if (!complete && have_all_responded()) {
        complete = true;
        until = clock_.now() + patience;
      }
      if (complete && needs_no_copy()) return std::nullopt;
      if (clock_.now() < until) continue;
      if (!complete) return std::nullopt;
      return lost_entries_text(end_.index, stranded(), log_.floor.index);
    }
  }

 private:
  struct Response {
    raft::SnapshotMark last;
    bool has_lost = false;
  };

  bool is_self(const Member& member) const { return member.id == log_.identity.node_id; }

  std::span<const raft::Entry> stranded() const {
    return {std::ranges::upper_bound(log_.entries, end_.index, {}, &raft::Entry::index),
            log_.entries.end()};
  }

  Result<raft::Message> ask(const Member& peer) const {
    const std::span<const raft::Entry> later = stranded();
    raft::Message request;
    request.commit = end_.index;
    request.index = later.empty() ? log_.floor.index : later.front().index;
    request.log_term = later.empty() ? log_.floor.term : later.front().term;
    TRUSS_ASSIGN(const std::string body,
                 desk_.ask(peer,
                           {ClusterId(log_.identity.cluster_id), kLostEntriesTopic,
                            raft::encoded(request, raft::MessageForm::k36)},
                           config_.election_timeout));
    return raft::decode_message(body);
  }

  bool can_catch_up_from(const Member& peer) {
    if (is_self(peer)) return false;
    for (;;) {
      const auto response = ask(peer);
      // etcd does not respond to such requests, but it resends the entries when it leads.
      if (!response) return response.error().code == Code::kNotFound;
      const raft::SnapshotMark last{response->index, response->log_term};
      responses_[peer.id] = {last, response->reject};
      if (!response->reject && !wal::is_behind(last, log_.floor)) return true;
      if (!extend(response->entries)) return false;
      extend(stranded());
      if (end_.index >= log_.floor.index) return true;
    }
  }

  bool extend(std::span<const raft::Entry> entries) {
    const raft::Index before = end_.index;
    for (const raft::Entry& entry : entries) {
      if (entry.index == end_.index + 1) end_ = {entry.index, entry.term};
    }
    return end_.index > before;
  }

  /// The learners count only if there is no other voter.
  bool have_all_responded() const {
    const bool has_other_voter = std::ranges::any_of(
        log_.members, [this](const Member& m) { return !is_self(m) && !m.is_learner; });
    return std::ranges::all_of(log_.members, [&](const Member& m) {
      return is_self(m) || responses_.contains(m.id) || (m.is_learner && has_other_voter);
    });
  }

  /// Whether the first lost entry was never committed, or the intact voters can elect a leader.
  bool needs_no_copy() const {
    std::size_t voters = 0;
    std::size_t intact = 0;
    bool another_had_it = false;
    for (const Member& member : log_.members) {
      if (member.is_learner) continue;
      ++voters;
      if (is_self(member)) continue;
      const Response& response = responses_.at(member.id);
      if (!response.has_lost) ++intact;
      another_had_it = another_had_it || wal::is_behind(end_, response.last);
    }
    return (voters > 1 && !another_had_it) || 2 * intact > voters;
  }

  const IncompleteLog& log_;
  const Config& config_;
  Clock& clock_;
  RepairDesk& desk_;
  raft::SnapshotMark end_;  ///< a copy of each entry up to this one exists
  /// A peer's last response stays valid, because that peer may exit a moment before this member.
  std::map<raft::NodeId, Response> responses_;
};

}  // namespace

Result<std::optional<std::string>> find_entries_without_copy(IncompleteLog log,
                                                             const Config& config, Clock& clock,
                                                             RepairDesk& desk) {
  const auto shared = std::make_shared<const IncompleteLog>(std::move(log));
  desk.handle(kLostEntriesTopic, [shared](const std::string& body, RepairDesk::Reply reply) {
    reply(respond_from(*shared, body));
  });
  TRUSS_TRY(desk.open_early(ClusterId(shared->identity.cluster_id)));
  return EntrySearch(*shared, config, clock, desk).run();
}

}  // namespace truss::server
