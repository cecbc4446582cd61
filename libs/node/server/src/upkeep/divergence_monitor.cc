#include "upkeep/divergence_monitor.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "truss/common/text.h"

/// Every key belongs to one of cluster::kSlots slots, and each slot has a hash. A round has these
/// steps, each of which continues on the executor:
/// 1. check() asks the peers for their slot hashes at one revision, and take_slots() collects them.
/// 2. compare() finds the slots that differ, and reads this member's keys in some of them.
/// 3. request_keys() requests the same slots' keys from the peers.
/// 4. compare_keys() reports the keys on which a member differs from the majority.
namespace truss::server {
namespace {

constexpr Duration kMaxRevisionAge = std::chrono::hours(1);  // maximum age of the compared revision
constexpr std::size_t kMaxLoggedKeys = 10;                   // keys listed in one log line
constexpr std::size_t kMaxSearchedSlots = 64;  // differing slots searched in one round
constexpr std::size_t kKeysPerRequest = SlotKeys::kMost / 2;

/// Returns how many slots to query in one request so that responses stay small. Keys are spread
/// evenly over the slots.
std::size_t slots_to_search(std::size_t differing, std::uint64_t live_keys) {
  const std::size_t keys_per_slot = live_keys / cluster::kSlots + 1;
  return std::min(
      {differing, kMaxSearchedSlots, std::max<std::size_t>(1, kKeysPerRequest / keys_per_slot)});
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

/// Prefers the revision of a new compaction, because compactions compute the slot hashes anyway.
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
  if (!round_.expired() || member_.stopping) return;
  std::vector<Member> others = member_.other_members();
  store_.hash_slots(!others.empty());
  if (!member_.status.is_leader || others.empty()) return forget();
  choose_revision();
  const auto round = std::make_shared<Round>(Round{revision_, others, {{member_.id, {}}}, {}});
  round->is_current = revision_ == store_.current_revision();
  round_ = round;
  poll_members<SlotHashes>(
      others,
      [&queries = member_.env.queries, cluster = member_.cluster, revision = revision_,
       timeout = member_.config.request_timeout()](const std::string& url, auto answer) {
        queries.slot_hashes(url, cluster, revision, timeout, std::move(answer));
      },
      continue_on(executor_, std::bind_front(&DivergenceMonitor::take_slots, this, round)));
}

/// Whether this is the first response from the member's current process.
bool DivergenceMonitor::is_first_response(raft::NodeId member, std::uint64_t started) {
  const auto [known, first] = starts_.emplace(member, started);
  return first || std::exchange(known->second, started) != started;
}

/// A member that has restarted, or was down until now, may differ in any revision up to the current
/// one. Its first response therefore makes the comparison move to that revision.
void DivergenceMonitor::take_slots(const SharedRound& round,
                                   std::vector<MemberAnswer<SlotHashes>> answers) {
  bool responded = false;
  bool has_newcomer = false;
  for (auto& [id, answer] : answers) {
    if (!answer || answer->revision != round->revision) continue;
    responded = true;
    has_newcomer = is_first_response(id, answer->started) || has_newcomer;
    // A member that is still reading its database responds without slots.
    if (answer->slots.size() == cluster::kSlots) round->slots.push_back({id, *std::move(answer)});
  }
  if (has_newcomer && !round->is_current) {
    compare_at(store_.current_revision());
    round_.reset();
    return check();
  }
  if (!responded) return;
  slots_.hashes(round->revision,
                continue_on(executor_, std::bind_front(&DivergenceMonitor::compare, this, round)));
}

void DivergenceMonitor::compare(const SharedRound& round, Result<SlotHashes> own) {
  // Give up if this member is still computing its hashes, or if no peer has supplied any.
  if (!own || own->slots.empty() || round->slots.size() == 1) return;
  round->slots.front().found = *std::move(own);
  round->differing = differing_slots(round->slots);
  if (round->differing.empty()) return finish(*round, {});
  round->searched = slots_to_search(round->differing.size(), store_.live_keys());
  SlotKeysRequest request{round->revision, round->differing};
  request.slots.resize(round->searched);
  slots_.keys(request, continue_on(executor_, [this, round, request](Result<SlotKeys> keys) {
                // An error means that the revision was compacted. The next round then uses the
                // compaction's revision.
                if (keys) request_keys(round, request, *std::move(keys));
              }));
}

void DivergenceMonitor::request_keys(const SharedRound& round, const SlotKeysRequest& request,
                                     SlotKeys own) {
  std::erase_if(round->others, [&](const Member& other) {
    return std::ranges::count(round->slots, other.id, &MemberSlots::member) == 0;
  });
  std::vector<MemberKeys> keys = {{member_.id, std::move(own)}};
  auto receive = [this, round,
                  all = std::move(keys)](std::vector<MemberAnswer<SlotKeys>> answers) mutable {
    for (auto& [id, answer] : answers) {
      if (!answer) return;
      all.push_back({id, *std::move(answer)});
    }
    compare_keys(*round, all);
  };
  poll_members<SlotKeys>(
      round->others,
      [&queries = member_.env.queries, cluster = member_.cluster, request,
       timeout = member_.config.request_timeout()](const std::string& url, auto answer) {
        queries.slot_keys(url, cluster, request, timeout, std::move(answer));
      },
      continue_on(executor_, std::move(receive)));
}

void DivergenceMonitor::compare_keys(const Round& round, const std::vector<MemberKeys>& keys) {
  std::vector<DivergingKeys> counts;
  for (const Divergence& found : find_divergences(keys, member_.members()->size())) {
    // Only some of the differing slots were searched, so the total is an estimate.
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
  if (found.empty()) reported_.clear();
  for (const MemberSlots& m : round.slots) {
    const bool is_listed = std::any_of(
        found.begin(), found.end(), [&](const DivergingKeys& d) { return d.member == m.member; });
    if (!is_listed) found.push_back({m.member, 0});
  }
  const std::lock_guard lock(mutex_);
  diverging_ = std::move(found);
}

}  // namespace truss::server
