#include "upkeep/divergence_monitor.h"

#include <algorithm>
#include <functional>
#include <span>
#include <utility>

#include "truss/common/text.h"

/// Every key belongs to one of cluster::kSlots slots, and each slot has a hash. A round has these
/// steps, each of which continues on the executor:
/// 1. check() and request_reports() get each member's applied index and revision.
/// 2. request_slots() asks the peers for their slot hashes at one revision, and take_slots()
///    collects them.
/// 3. compare() adds this member's hashes, and judge() acts on the comparison of whole members.
///    compare() then finds the slots that differ, and reads this member's keys in some of them.
/// 4. request_keys() requests the same slots' keys from the peers.
/// 5. compare_keys() reports the keys on which a member differs from the majority.
namespace truss::server {
namespace {

constexpr Duration kMaxRevisionAge = std::chrono::hours(1);  // maximum age of the compared revision
/// While members differ, the compared revision is renewed after this many times its scan time.
constexpr int kScanTimesPerRenewal = 20;
constexpr std::size_t kMaxLoggedKeys = 10;     // keys listed in one log line
constexpr std::size_t kMaxSearchedSlots = 64;  // differing slots searched in one round
constexpr std::size_t kKeysPerRequest = SlotKeys::kMost / 2;

/// Returns how many slots to query in one request so that responses stay small. Keys are spread
/// evenly over the slots.
std::size_t slots_to_search(std::size_t differing, std::uint64_t live_keys) {
  const std::size_t keys_per_slot = live_keys / cluster::kSlots + 1;
  return std::min(
      {differing, kMaxSearchedSlots, std::max<std::size_t>(1, kKeysPerRequest / keys_per_slot)});
}

/// Whether the peer is still computing its hashes, or has not reached the revision yet.
bool may_respond_later(const Result<SlotHashes>& answer) {
  if (answer) return answer->slots.empty();
  return answer.error().code != Code::kUnavailable && answer.error().code != Code::kNotFound;
}

std::string shown_key(const std::string& key) {
  std::string out;
  append_printable(out, key);
  if (key.size() == cluster::StoredKey::kShownBytes) out += "...";
  return out;
}

}  // namespace

MemberData& DivergenceMonitor::Round::data_of(raft::NodeId member) {
  return *std::ranges::find(members, member, &MemberData::member);
}

std::vector<DivergingKeys> DivergenceMonitor::diverging_keys() const {
  const std::lock_guard lock(mutex_);
  return diverging_;
}

void DivergenceMonitor::compare_at(std::int64_t revision) {
  revision_ = revision;
  chosen_at_ = member_.clock().now();
  scan_time_.reset();
  is_majority_revision_ = false;
}

void DivergenceMonitor::forget() {
  revision_ = compacted_ = 0;
  has_difference_ = false;
  starts_.clear();
  reported_.clear();
  const std::lock_guard lock(mutex_);
  diverging_.clear();
}

/// Prefers the revision of a new compaction, because compactions compute the slot hashes anyway.
void DivergenceMonitor::choose_revision() {
  const std::int64_t compacted = store_.compact_revision();
  const Duration age = member_.clock().now() - chosen_at_;
  const bool may_have_healed = has_difference_ && revision_ < store_.current_revision() &&
                               scan_time_ && age > kScanTimesPerRenewal * *scan_time_;
  if (revision_ == 0 || age > kMaxRevisionAge || may_have_healed) {
    compacted_ = std::max(compacted_, compacted);
    compare_at(store_.current_revision());
  } else if (compacted > compacted_ && (store_.slot_hashes(compacted) || !store_.compacting())) {
    compacted_ = compacted;
    compare_at(compacted);
  }
}

void DivergenceMonitor::check() {
  if (!round_.expired() || member_.stopping) return;
  const auto round = std::make_shared<Round>(Round{member_.status.term});
  const auto members = member_.members();
  for (const Member& member : *members) {
    round->members.push_back({member.id, !member.is_learner});
    if (member.id != member_.id) round->others.push_back(member);
  }
  store_.hash_slots(!round->others.empty());
  const bool is_member = round->others.size() < members->size();
  if (!member_.status.is_leader || !is_member || round->others.empty()) return forget();
  choose_revision();
  round_ = round;
  isolation_.report(
      continue_on(executor_, std::bind_front(&DivergenceMonitor::request_reports, this, round)));
}

void DivergenceMonitor::request_reports(const SharedRound& round, const DataReport& own) {
  round->data_of(member_.id).report = own;
  poll_members<std::string>(
      round->others,
      [&queries = member_.env.queries,
       request = ExtensionRequest{member_.cluster, kDataReportExtension, {}},
       timeout = member_.config.request_timeout()](const std::string& url, auto answer) {
        queries.call_extension(url, request, timeout, std::move(answer));
      },
      continue_on(executor_, std::bind_front(&DivergenceMonitor::take_reports, this, round)));
}

void DivergenceMonitor::take_reports(const SharedRound& round,
                                     const std::vector<MemberAnswer<std::string>>& answers) {
  for (const auto& [id, answer] : answers) {
    const auto report = answer ? DataReport::decode(*answer) : std::nullopt;
    if (!report) continue;
    if (report->member == id) {
      round->data_of(id).report = report;
    } else {  // The URL leads to another member, which must not count twice.
      round->others.erase(std::ranges::find(round->others, id, &Member::id));
    }
  }
  request_slots(round);
}

void DivergenceMonitor::request_slots(const SharedRound& round) {
  if (const auto reached = revision_of_majority(round->members);
      reached && !is_majority_revision_) {
    compare_at(*reached);
    is_majority_revision_ = true;
  }
  round->revision = revision_;
  round->is_current = revision_ == store_.current_revision();
  round->slots = {{member_.id, {}}};
  round->is_pending = false;
  poll_members<SlotHashes>(
      round->others,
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
    round->is_pending |= may_respond_later(answer);
    if (!answer || answer->revision != round->revision) continue;
    responded = true;
    has_newcomer = is_first_response(id, answer->started) || has_newcomer;
    // A member that is still reading its database responds without slots.
    if (answer->slots.size() == cluster::kSlots) round->slots.push_back({id, *std::move(answer)});
  }
  if (has_newcomer && !round->is_current) {
    compare_at(store_.current_revision());
    return request_slots(round);
  }
  for (const MemberSlots& peer : std::span(round->slots).subspan(1)) {
    round->data_of(peer.member).slots = peer.found.slots;
  }
  if (!responded) return judge(*round);
  slots_.hashes(round->revision,
                continue_on(executor_, std::bind_front(&DivergenceMonitor::compare, this, round)));
}

void DivergenceMonitor::compare(const SharedRound& round, Result<SlotHashes> own) {
  if (own) round->data_of(member_.id).slots = own->slots;
  round->is_pending |= own && own->slots.empty();
  judge(*round);
  // Give up if this member is still computing its hashes, or if no peer has supplied any.
  if (!own || own->slots.empty() || round->slots.size() == 1) return;
  round->slots.front().found = *std::move(own);
  round->differing = differing_slots(round->slots);
  if (round->differing.empty()) return finish(*round, {});
  round->searched = slots_to_search(round->differing.size(), store_.live_keys());
  SlotKeysRequest request{round->revision, round->differing};
  request.slots.resize(round->searched);
  slots_.keys(request, continue_on(executor_, [this, round, request](Result<SlotKeys>&& keys) {
                // An error means that the revision was compacted. The next round then uses the
                // compaction's revision.
                if (keys) request_keys(round, request, *std::move(keys));
              }));
}

/// A compaction is usually older than the compared revision. Returning to it after a difference
/// would find that difference again, even if it has ended since.
void DivergenceMonitor::judge(const Round& round) {
  if (!is_valid(round)) return;
  has_difference_ = response_.act(round.members, round.revision);
  if (has_difference_) compacted_ = std::max(compacted_, round.revision - 1);
  if (!round.is_pending && !scan_time_ && round.revision == revision_) {
    scan_time_ = member_.clock().now() - chosen_at_;
  }
}

/// Whether this member has led the same members throughout the round.
bool DivergenceMonitor::is_valid(const Round& round) const {
  const auto is_same = [](const Member& member, const MemberData& data) {
    return member.id == data.member && member.is_learner != data.is_voter;
  };
  return member_.status.is_leader && member_.status.term == round.term && !member_.stopping &&
         std::ranges::equal(*member_.members(), round.members, is_same);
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
    compare_keys(*round, std::move(all));
  };
  poll_members<SlotKeys>(
      round->others,
      [&queries = member_.env.queries, cluster = member_.cluster, request,
       timeout = member_.config.request_timeout()](const std::string& url, auto answer) {
        queries.slot_keys(url, cluster, request, timeout, std::move(answer));
      },
      continue_on(executor_, std::move(receive)));
}

void DivergenceMonitor::compare_keys(Round& round, std::vector<MemberKeys> keys) {
  for (MemberKeys& listed : keys) listed.is_voter = round.data_of(listed.member).is_voter;
  const auto voters =
      static_cast<std::size_t>(std::ranges::count_if(round.members, &MemberData::is_voter));
  std::vector<DivergingKeys> counts;
  for (const Divergence& found : find_divergences(keys, voters)) {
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
        "docs/guides/troubleshooting.md",
        {{"revision", round.revision}, {"keys", named}, {"other-keys", others}});
  }
  member_.logger().error(
      "a member stores different data than the majority of the members for some keys; see "
      "docs/guides/troubleshooting.md",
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
