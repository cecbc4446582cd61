#include "upkeep/divergence_monitor.h"

#include <algorithm>
#include <utility>

#include "members/peer_poll.h"
#include "truss/common/text.h"

namespace truss::server {
namespace {

constexpr Duration kLongest = std::chrono::hours(1);  // without a look at fresh data
constexpr std::size_t kMostNamed = 10;                // keys in one line of the log
constexpr std::size_t kMostSearched = 64;             // slots, of those that differ
constexpr std::size_t kKeysAtOnce = SlotKeys::kMost / 2;

/// How many slots to ask for at once so that the answers stay small; keys spread evenly over slots.
std::size_t slots_to_search(std::size_t differing, std::uint64_t live_keys) {
  const std::size_t in_one = live_keys / cluster::kSlots + 1;
  return std::min({differing, kMostSearched, std::max<std::size_t>(1, kKeysAtOnce / in_one)});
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
  if (revision_ == 0 || member_.clock().now() - chosen_at_ > kLongest) {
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

/// A restarted member may have come back with another file, so earlier comparisons no longer count.
void DivergenceMonitor::take_slots(const std::vector<Member>& others,
                                   std::vector<Result<SlotHashes>> answers) {
  Look look;
  look.revision = revision_;
  look.slots.push_back({member_.id, {}});
  bool reading = false;
  bool restarted = false;
  for (std::size_t i = 0; i < others.size(); ++i) {
    if (!answers[i] || answers[i]->revision != look.revision) continue;
    restarted = was_restarted(others[i].id, answers[i]->started) || restarted;
    if (answers[i]->slots.size() == cluster::kSlots) {
      look.others.push_back(others[i]);
      look.slots.push_back({others[i].id, *std::move(answers[i])});
    } else {
      reading = true;
    }
  }
  if (restarted) {
    compare_at(store_.current_revision());
    busy_ = false;
    return check();
  }
  if (look.others.empty() && !reading) {
    busy_ = false;
    return;
  }
  const std::int64_t revision = look.revision;
  slots_.hashes(revision, [this, look = std::move(look)](Result<SlotHashes> own) mutable {
    executor_.post([this, look = std::move(look), own = std::move(own)]() mutable {
      if (!own || own->slots.empty() || look.others.empty()) {
        busy_ = false;
        return;
      }
      look.slots.front().found = *std::move(own);
      compare(std::move(look));
    });
  });
}

void DivergenceMonitor::compare(Look look) {
  look.differing = differing_slots(look.slots);
  if (look.differing.empty()) return finish(look, {});
  look.searched = slots_to_search(look.differing.size(), store_.live_keys());
  ask_keys(std::move(look));
}

void DivergenceMonitor::ask_keys(Look look) {
  SlotKeysRequest request{look.revision, look.differing};
  request.slots.resize(look.searched);
  slots_.keys(std::move(request), [this, look = std::move(look)](Result<SlotKeys> own) mutable {
    executor_.post([this, look = std::move(look), own = std::move(own)]() mutable {
      if (own) return ask_others_for_keys(std::move(look), {member_.id, *std::move(own)});
      busy_ = false;  // compacted by now: that revision is next
    });
  });
}

void DivergenceMonitor::ask_others_for_keys(Look look, MemberKeys own) {
  SlotKeysRequest request{look.revision, look.differing};
  request.slots.resize(look.searched);
  std::vector<Member> others = look.others;
  PeerPoll<SlotKeys>::begin(
      std::move(others),
      [&queries = member_.env.queries, cluster = member_.cluster, request = std::move(request),
       timeout = member_.config.request_timeout()](const std::string& url, auto answer) {
        queries.slot_keys(url, cluster, request, timeout, std::move(answer));
      },
      [this, look = std::move(look),
       own = std::move(own)](std::vector<Result<SlotKeys>> answers) mutable {
        std::vector<MemberKeys> keys = {std::move(own)};
        for (std::size_t i = 0; i < answers.size(); ++i) {
          if (answers[i]) keys.push_back({look.others[i].id, *std::move(answers[i])});
        }
        executor_.post(
            [this, look = std::move(look), keys = std::move(keys)] { judge(look, keys); });
      });
}

void DivergenceMonitor::judge(const Look& look, const std::vector<MemberKeys>& keys) {
  if (keys.size() < look.slots.size()) {
    busy_ = false;  // somebody didn't answer this time
    return;
  }
  std::vector<DivergingKeys> counts;
  for (const Divergence& found : judge_keys(keys, member_.members()->size())) {
    const std::uint64_t all = found.keys.size() * look.differing.size() / look.searched;
    counts.push_back({found.member, all});
    report(look, found, all);
    repair_.begin(found, [this] { compare_at(store_.current_revision()); });
  }
  finish(look, std::move(counts));
}

void DivergenceMonitor::report(const Look& look, const Divergence& found, std::uint64_t keys) {
  std::vector<std::string> named;
  for (const std::string& key : found.keys) {
    if (named.size() < kMostNamed) named.push_back(shown_key(key));
  }
  std::string saying = std::to_string(keys);
  for (const std::string& key : named) saying += " " + key;
  std::string& said = reported_[found.member];
  if (std::exchange(said, saying) == saying) return;
  const std::uint64_t others = keys - named.size();
  if (found.member == raft::kNoNode) {
    return member_.logger().error(
        "members have stored keys differently, and no majority agrees",
        {{"revision", look.revision}, {"keys", named}, {"other-keys", others}});
  }
  member_.logger().error("a member has stored keys otherwise than most members",
                         {{"member-id", id_text(found.member)},
                          {"revision", look.revision},
                          {"keys", named},
                          {"other-keys", others}});
}

/// Members without a fault are counted as well, so that an alert has something to look at.
void DivergenceMonitor::finish(const Look& look, std::vector<DivergingKeys> found) {
  busy_ = false;
  if (found.empty()) reported_.clear();
  for (const MemberSlots& m : look.slots) {
    const bool there = std::any_of(found.begin(), found.end(),
                                   [&](const DivergingKeys& d) { return d.member == m.member; });
    if (!there) found.push_back({m.member, 0});
  }
  const std::lock_guard lock(mutex_);
  diverging_ = std::move(found);
}

}  // namespace truss::server
