#include "truss/waltool/survey.h"

#include <algorithm>
#include <functional>
#include <tuple>

#include "number.h"
#include "truss/common/check.h"
#include "truss/common/join.h"
#include "truss/tool/report.h"
#include "truss/tool/values.h"

namespace truss::waltool {
namespace {

using raft::Index;

/// Entries (from, to] as words.
std::string entries_text(Index from, Index to) {
  return "entries " + number(from + 1) + " to " + number(to);
}

/// Term of an entry, which may be in a snapshot only; 0 if nothing tells.
raft::Term term_of(const Evidence& e, const Judgement& judgement, Index index) {
  const auto* run = e.entries.find(index);
  if (run && run->term != raft::Term(0)) return run->term;
  for (const auto& mark : e.marks)
    if (mark.index == index) return mark.term;
  for (const SnapFacts& snap : e.snaps)
    if (snap.readable && snap.mark.index == index) return snap.mark.term;
  const auto& applied = judgement.applied;
  return applied && applied->index == index ? applied->term : raft::Term(0);
}

/// `60 keys, among them /a, /b`
std::string keys_text(const WrittenKeys& written) {
  constexpr std::size_t kNamed = 3;
  std::string out = std::to_string(written.count) + (written.count == 1 ? " key" : " keys");
  for (std::size_t i = 0; i < std::min(kNamed, written.keys.size()); ++i)
    out += (i == 0 ? ", including " : ", ") + tool::printable(written.keys[i]);
  return out;
}

/// What is lost of the entries that another member has in the place of this one's.
std::string other_side(const Survivor& s, const Survivor& other) {
  if (s.divergence.first == Index(0)) return {};
  const Divergence& there = other.divergence;
  const std::string what = "the entries of " + other.dir + " from index " +
                           number(s.divergence.first) + " onward (" +
                           keys_text(s.divergence.lacks) + ")";
  if (there.majority) return what + ", which a majority committed";
  if (there.alone) return what + ", which that member wrote alone after --force-new-cluster";
  if (there.committed) return what + ", which that member considers committed";
  return what + ", which are not known to be committed";
}

/// The highest entry that is known to be committed, and the longest log, among those that go on as
/// the best does.
struct Reach {
  Index committed{};
  Index longest{};
};
Reach reach_of(const std::vector<Survivor>& survivors) {
  Reach out{.longest = survivors.front().usable_last};
  for (const Survivor& s : survivors)
    if (s.divergence.majority || s.divergence.first == Index(0) ||
        !survivors.front().divergence.majority)
      out.committed = std::max(out.committed, s.commit);
  return out;
}

std::string further_entries(const Survivor& s, const Reach& reach) {
  std::string out;
  if (reach.committed > s.usable_last)
    out = entries_text(s.usable_last, reach.committed) + ", known to be committed";
  const Index from = std::max(s.usable_last, reach.committed);
  if (reach.longest > from)
    out += (out.empty() ? "" : "; ") + entries_text(from, reach.longest) +
           ", which may have been committed";
  return out;
}

const char* incompleteness(const Survivor& s) {
  if (s.wal_only) return "is only a WAL";
  return s.holds_lost_writes ? "is damaged, but holds writes that its cluster has lost"
                             : "has lost data";
}

/// Every committed entry is on a majority of the voters. The surveyed directories therefore have
/// all committed entries only if the other voters cannot form a majority. Returns what else may be
/// lost, or an empty string.
std::string unseen_writes(const std::vector<Survivor>& survivors) {
  const Survivor& best = survivors.front();
  std::size_t voters = 0;
  std::size_t unseen = 0;
  for (const auto& [id, learner] : best.members) {
    if (learner) continue;
    const auto found = std::ranges::find(survivors, raft::NodeId(id), &Survivor::node_id);
    ++voters;
    unseen += found == survivors.end() || !found->complete ? 1 : 0;
  }
  if (voters == 0 || std::ranges::any_of(survivors, &Survivor::membership_pending))
    return "an unknown number of later writes, because the last member list is not certain";
  if (unseen <= voters / 2) return {};
  std::string out =
      "an unknown number of later writes, because no intact directory was given for " +
      std::to_string(unseen) + " of " + std::to_string(voters) + " voters";
  for (const Survivor& s : survivors)
    if (!s.complete) out += " (" + s.dir + " " + incompleteness(s) + ")";
  return out;
}

}  // namespace

Survivor survivor_of(std::string dir, const Evidence& e) {
  const Judgement judgement = judge(e);
  Survivor out;
  out.dir = std::move(dir);
  if (e.identity) {
    out.node_id = e.identity->node_id;
    out.cluster_id = e.identity->cluster_id;
  }
  out.verdict = judgement.verdict;
  const bool refused = judgement.repair.kind == RepairKind::kRefused;
  out.db_read = e.db.has_value();
  out.wal_only = e.is_wal_only();
  out.may_be_newly_restored = e.may_be_newly_restored();
  out.db_whole = e.db && !e.db_lost();
  out.unusable = !judgement.mismatches.empty() || out.wal_only || (refused && !out.db_whole);
  // A directory that holds lost writes is refused even if it is intact.
  out.holds_lost_writes = e.holds_lost_writes();
  const bool intact = !refused || (out.holds_lost_writes && e.faults.empty());
  out.complete = intact && !out.unusable && !e.is_known_incomplete() &&
                 !e.member_would(Outcome::kNeedsPeers) && judgement.repair.given_up.empty();
  out.founded = founded_through(e) > Index(0);
  out.term = e.state.term;
  out.commit = judgement.committed;
  if (e.db) {
    out.consistent_index = e.db->meta.consistent_index;
    out.revision = current_revision(*e.db);
    out.members = member_ids(e.db->membership.members);
  } else if (const auto snap = std::ranges::find(e.snaps, true, &SnapFacts::readable);
             snap != e.snaps.end()) {
    out.members = snap->members;
  }
  out.membership_pending = std::ranges::any_of(e.conf_changes, [&](const ConfChangeAt& at) {
    return at.index > Index(out.consistent_index);
  });
  const Index first = e.entries.first();
  Index from = first > Index(0) ? first - 1 : Index(0);
  // What the db has applied needs no log.
  from = std::max(from, Index(out.consistent_index));
  // Nor is a log of use that begins behind what the db lacks.
  if (judgement.lacks_entries()) {
    const IndexRange& gap = (judgement.purged.empty() ? judgement.lost : judgement.purged).front();
    from = std::max(std::min(from, gap.first - 1), Index(out.consistent_index));
  }
  out.usable_last = std::max(e.entries.good_through(from), from);
  out.last_term = term_of(e, judgement, out.usable_last);
  return out;
}

void rank(std::vector<Survivor>& survivors) {
  for (const Survivor& s : survivors) {
    TRUSS_CHECK(s.cluster_id == survivors.front().cluster_id &&
                    std::ranges::count(survivors, s.node_id, &Survivor::node_id) == 1,
                "raft's rules rank only different members of one cluster");
  }
  const auto dirs = tool::each(survivors, &Survivor::dir);
  std::ranges::sort(survivors, std::greater(), [](const Survivor& s) {
    // Equal logs lead to the same data, unless the databases differ.
    const bool needs_no_repair = s.verdict == Verdict::kClean && s.other_db.empty();
    return std::tuple(!s.unusable, s.divergence.majority, s.last_term, s.usable_last,
                      needs_no_repair, s.consistent_index, s.revision);
  });
  const Reach reach = reach_of(survivors);
  const std::string unseen = unseen_writes(survivors);
  for (Survivor& s : survivors) {
    const auto other = std::ranges::find(survivors, dirs.at(s.divergence.other), &Survivor::dir);
    std::vector<std::string> losses = {other_side(s, *other)};
    if (s.divergence.first == Index(0) || s.divergence.majority)
      losses.push_back(further_entries(s, reach));
    if (!s.other_db.empty())
      losses.push_back("data that only the database of " + s.other_db +
                       " holds: " + s.db_difference +
                       " (the members may have been restored from different backups)");
    losses.push_back(unseen);
    std::erase(losses, "");
    s.loses = join_words(losses, "; ");
    if (s.unusable)
      s.loses =
          "an unknown amount of data: run walctl fsck to see what is wrong with this directory";
    if (s.wal_only) s.loses = "an unknown amount of data: this is a WAL without its database";
    if (s.loses.empty()) s.loses = "no entry that is known to be committed";
  }
}

}  // namespace truss::waltool
