#include "upkeep/divergence_monitor.h"

#include <algorithm>
#include <utility>

#include "members/peer_poll.h"
#include "truss/common/text.h"

namespace truss::server {
namespace {

constexpr Duration kMaxRevisionAge = std::chrono::hours(1);  // maximum age of the compared revision
constexpr std::size_t kMaxLoggedKeys = 10;                   // keys listed in one log line
constexpr std::size_t kMaxSearchedSlots = 64;  // differing slots searched in one round
constexpr std::size_t kKeysPerRequest = SlotKeys::kMost / 2;

/// Returns how many slots to query in one request so that responses stay small. Keys are spread
/// evenly over the slots.
std::size_t slots_to_search(std::size_t differing, std::uint64_t live_keys) {
  const std::size_t in_one = live_keys / cluster::kSlots + 1;
  return std::min(
      {differing, kMaxSearchedSlots, std::max<std::size_t>(1, kKeysPerRequest / in_one)});
}

std::string shown_key(const std::string& key) {
  std::string out;
  append_printable(out, key);
  if (key.size() == cluster::StoredKey::kShownBytes) out += "...";
  return out;
}

}  // namespace

std::vector<DivergingKeys> DivergenceMonitor::diverging_keys() const {
  const std::lock_guard lock(mutex_);
  return diverging_;
}

void DivergenceMonitor::compare_at(std::int64_t revision) {
  revision_ = revision;
  chosen_at_ = member_.clock().now();
}

void DivergenceMonitor::forget() {
  revision_ = 0;
  starts_.clear();
  reported_.clear();
  const std::lock_guard lock(mutex_);
  diverging_.clear();
}

void DivergenceMonitor::choose_revision() {
  const std::int64_t compacted = store_.compact_revision();
  if (revision_ == 0 || member_.clock().now() - chosen_at_ > kMaxRevisionAge) {
    compacted_ = compacted;
    compare_at(store_.current_revision());
  } else if (compacted > compacted_ && (store_.slot_hashes(compacted) || !store_.compacting())) {
    compacted_ = compacted;
    compare_at(compacted);
  }
}

void DivergenceMonitor::check() {
  if (busy_ || member_.stopping) return;
  std::vector<Member> others = member_.other_members();
  store_.hash_slots(!others.empty());
  if (!member_.status.is_leader || others.empty()) return forget();
  choose_revision();
  busy_ = true;
  PeerPoll<SlotHashes>::begin(
      others,
      [&queries = member_.env.queries, cluster = member_.cluster, revision = revision_,
       timeout = member_.config.request_timeout()](const std::string& url, auto answer) {
        queries.slot_hashes(url, cluster, revision, timeout, std::move(answer));
      },
      [this, others](std::vector<Result<SlotHashes>> answers) {
        executor_.post([this, others, answers = std::move(answers)]() mutable {
          take_slots(others, std::move(answers));
        });
      });
}

bool DivergenceMonitor::was_restarted(raft::NodeId member, std::uint64_t started) {
  const auto [known, first] = starts_.emplace(member, started);
  return !first && std::exchange(known->second, started) != started;
}

/// A restarted member may have a different database file, so a restart invalidates earlier
/// comparisons.
void DivergenceMonitor::take_slots(const std::vector<Member>& others,
                                   std::vector<Result<SlotHashes>> answers) {
  Round round;
  round.revision = revision_;
  round.slots.push_back({member_.id, {}});
  bool reading = false;
  bool restarted = false;
  for (std::size_t i = 0; i < others.size(); ++i) {
    if (!answers[i] || answers[i]->revision != round.revision) continue;
    restarted = was_restarted(others[i].id, answers[i]->started) || restarted;
    if (answers[i]->slots.size() == cluster::kSlots) {
      round.others.push_back(others[i]);
      round.slots.push_back({others[i].id, *std::move(answers[i])});
    } else {
      reading = true;
    }
  }
  if (restarted) {
    compare_at(store_.current_revision());
    busy_ = false;
    return check();
  }
  if (round.others.empty() && !reading) {
    busy_ = false;
    return;
  }
  const std::int64_t revision = round.revision;
  slots_.hashes(revision, [this, round = std::move(round)](Result<SlotHashes> own) mutable {
    executor_.post([this, round = std::move(round), own = std::move(own)]() mutable {
      if (!own || own->slots.empty() || round.others.empty()) {
        busy_ = false;
        return;
      }
      round.slots.front().found = *std::move(own);
      compare(std::move(round));
    });
  });
}

void DivergenceMonitor::compare(Round round) {
  round.differing = differing_slots(round.slots);
  if (round.differing.empty()) return finish(round, {});
  round.searched = slots_to_search(round.differing.size(), store_.live_keys());
  ask_keys(std::move(round));
}

void DivergenceMonitor::ask_keys(Round round) {
  SlotKeysRequest request{round.revision, round.differing};
  request.slots.resize(round.searched);
  slots_.keys(std::move(request), [this, round = std::move(round)](Result<SlotKeys> own) mutable {
    executor_.post([this, round = std::move(round), own = std::move(own)]() mutable {
      if (own) return ask_others_for_keys(std::move(round), {member_.id, *std::move(own)});
      busy_ = false;  // the revision was compacted; the next round uses the compaction's revision
    });
  });
}

void DivergenceMonitor::ask_others_for_keys(Round round, MemberKeys own) {
  SlotKeysRequest request{round.revision, round.differing};
  request.slots.resize(round.searched);
  std::vector<Member> others = round.others;
  PeerPoll<SlotKeys>::begin(
      std::move(others),
      [&queries = member_.env.queries, cluster = member_.cluster, request = std::move(request),
       timeout = member_.config.request_timeout()](const std::string& url, auto answer) {
        queries.slot_keys(url, cluster, request, timeout, std::move(answer));
      },
      [this, round = std::move(round),
       own = std::move(own)](std::vector<Result<SlotKeys>> answers) mutable {
        std::vector<MemberKeys> keys = {std::move(own)};
        for (std::size_t i = 0; i < answers.size(); ++i) {
          if (answers[i]) keys.push_back({round.others[i].id, *std::move(answers[i])});
        }
        executor_.post([this, round = std::move(round), keys = std::move(keys)] {
          compare_keys(round, keys);
        });
      });
}

void DivergenceMonitor::compare_keys(const Round& round, const std::vector<MemberKeys>& keys) {
  if (keys.size() < round.slots.size()) {
    busy_ = false;  // a member did not respond in this round
    return;
  }
  std::vector<DivergingKeys> counts;
  for (const Divergence& found : find_divergences(keys, member_.members()->size())) {
    const std::uint64_t all = found.keys.size() * round.differing.size() / round.searched;
    counts.push_back({found.member, all});
    report(round, found, all);
  }
  finish(round, std::move(counts));
}

void DivergenceMonitor::report(const Round& round, const Divergence& found, std::uint64_t keys) {
  std::vector<std::string> named;
  for (const std::string& key : found.keys) {
    if (named.size() < kMaxLoggedKeys) named.push_back(shown_key(key));
  }
  std::string summary = std::to_string(keys);
  for (const std::string& key : named) summary += " " + key;
  std::string& previous = reported_[found.member];
  if (std::exchange(previous, summary) == summary) return;
  const std::uint64_t others = keys - named.size();
  if (found.member == raft::kNoNode) {
    return member_.logger().error(
        "members differ on some keys and no majority agrees on the correct values; see "
        "docs/guides/repair.md",
        {{"revision", round.revision}, {"keys", named}, {"other-keys", others}});
  }
  member_.logger().error(
      "a member stores different data than the majority of the members for some keys; see "
      "docs/guides/repair.md",
      {{"member-id", id_text(found.member)},
       {"revision", round.revision},
       {"keys", named},
       {"other-keys", others}});
}

/// Members without differences are reported with a count of zero, so that their metric exists for
/// alerts.
void DivergenceMonitor::finish(const Round& round, std::vector<DivergingKeys> found) {
  busy_ = false;
  if (found.empty()) reported_.clear();
  for (const MemberSlots& m : round.slots) {
    const bool there = std::any_of(found.begin(), found.end(),
                                   [&](const DivergingKeys& d) { return d.member == m.member; });
    if (!there) found.push_back({m.member, 0});
  }
  const std::lock_guard lock(mutex_);
  diverging_ = std::move(found);
}

}  // namespace truss::server
