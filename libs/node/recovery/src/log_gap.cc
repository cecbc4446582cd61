#include "truss/recovery/log_gap.h"

#include <algorithm>

#include "truss/raft/codec.h"
#include "truss/recovery/lost_data.h"
#include "truss/wal/sync_record.h"

/// A member that has lost entries sends each peer an EntryRequest, and the peer responds with the
/// entries that it can prove to belong to the same log (see entries_for()). LogGap collects the
/// responses. Stranded entries are the intact ones after the gap.
namespace truss::recovery {
namespace {

constexpr std::uint64_t kMaxRestoredBytes = 4 << 20;

/// Returns the index of the last entry of `term` that is not beyond `limit`, or 0.
raft::Index last_of_term(const raft::MemoryStorage& log, raft::Term term, raft::Index limit) {
  for (raft::Index i = std::min(limit, log.last_index()); i >= log.first_index(); i = i - 1) {
    const raft::Term found = *log.term(i);
    if (found <= term) return found == term ? i : raft::Index();
  }
  return {};
}

}  // namespace

/// Runs on the peer: `log`, `stranded` and `former_end` are its own. The requester wants the
/// entries after `request.after`, and once had the entry `request.later`. Two logs that both had an
/// entry of one term agree up to the earlier of the two, because both are prefixes of one leader's
/// log.
std::vector<raft::Entry> entries_for(const EntryRequest& request, const raft::MemoryStorage& log,
                                     std::span<const raft::Entry> stranded,
                                     raft::SnapshotMark former_end) {
  // `shared` is the last index up to which both logs provably agree.
  raft::Index shared = last_of_term(log, request.later.term, request.later.index);
  for (const raft::Entry& entry : stranded) {
    if (entry.term == request.later.term) shared = entry.index;
  }
  if (former_end.term == request.later.term) shared = former_end.index;
  shared = std::min(shared, request.later.index);
  std::vector<raft::Entry> out;
  if (request.after >= shared) return out;
  raft::Index next = request.after + 1;
  if (next <= log.last_index()) {
    (void)log.entries(next, std::min(shared, log.last_index()) + 1, kMaxRestoredBytes, out);
    return out;
  }
  std::uint64_t bytes = 0;
  for (const raft::Entry& entry : stranded) {
    if (entry.index != next || next > shared || bytes > kMaxRestoredBytes) continue;
    out.push_back(entry);
    bytes += raft::encoded_size(entry);
    ++next;
  }
  return out;
}

LogGap::LogGap(raft::NodeId self, raft::SnapshotMark end, raft::SnapshotMark former_end,
               std::vector<raft::Entry> intact)
    : self_(self), former_end_(former_end), stranded_(std::move(intact)) {
  advance(end);
}

std::string LogGap::describe() const {
  return lost_entries_text(end_.index, stranded_, former_end_.index);
}

EntryRequest LogGap::request() const {
  if (stranded_.empty()) return {end_.index, former_end_};
  return {end_.index, {stranded_.front().index, stranded_.front().term}};
}

void LogGap::note_response(raft::NodeId peer, const Result<EntryResponse>& response) {
  if (response) responses_[peer] = {{}, response->last, response->has_lost};
  exhausted_[peer] = !response || response->entries.empty();
}

std::vector<raft::Entry> LogGap::continuation(std::span<const raft::Entry> entries) const {
  std::vector<raft::Entry> run;
  for (const std::span<const raft::Entry> source : {entries, stranded()}) {
    for (const raft::Entry& entry : source) {
      const bool is_next = entry.index == end_.index + run.size() + 1;
      if (is_next && entry.index <= former_end_.index) run.push_back(entry);
    }
  }
  return run;
}

void LogGap::advance(raft::SnapshotMark end) {
  end_ = end;
  std::erase_if(stranded_, [&](const raft::Entry& entry) { return entry.index <= end.index; });
}

bool LogGap::is_exhausted(raft::NodeId peer) const {
  return exhausted_.contains(peer) && exhausted_.at(peer);
}

/// Whether all other voters have responded without entries. Learners count only for a sole voter.
bool LogGap::have_all_responded(const raft::ConfState& conf) const {
  const auto responded = [this](raft::NodeId id) {
    return id == self_ || (responses_.contains(id) && is_exhausted(id));
  };
  return !conf.voters.empty() && std::ranges::all_of(conf.voters, responded) &&
         (conf.voters.size() > 1 || std::ranges::all_of(conf.learners, responded));
}

/// Whether no other voter has ever had the first lost entry, so that it cannot be committed.
bool LogGap::is_uncommitted(const raft::ConfState& conf) const {
  const auto had_it = [this](raft::NodeId id) {
    return id != self_ && wal::is_behind(end_, responses_.at(id).last);
  };
  return conf.voters.size() > 1 && have_all_responded(conf) &&
         std::ranges::none_of(conf.voters, had_it);
}

/// Whether no peer has the first lost entry, and too few voters are intact to elect a leader.
bool LogGap::has_no_copy(const raft::ConfState& conf) const {
  const auto intact = [this](raft::NodeId id) {
    return id != self_ && !responses_.at(id).has_lost;
  };
  return have_all_responded(conf) &&
         2 * std::ranges::count_if(conf.voters, intact) <= std::ssize(conf.voters);
}

}  // namespace truss::recovery
