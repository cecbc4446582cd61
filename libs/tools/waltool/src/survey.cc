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

/// Entries (from, to] as words.
std::string entries_text(Index from, Index to) {
  return "entries " + number(from + 1) + " to " + number(to);
}

/// Term of an entry, which may be in a snapshot only; 0 if nothing tells.
raft::Term term_of(const Evidence& e, const Judgement& judgement, Index index) {
  if (const raft::Term term = e.term_of(index); term != raft::Term(0)) return term;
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

/// Describes the entries after those of `s`, up to the highest one that is known to be committed
/// and up to the end of the best log, among the `ranked` members that go on as the best does.
std::string further_entries(const Survivor& s, const std::vector<Survivor>& ranked) {
  const Survivor& best = ranked.front();
  Index committed = s.usable_last;
  for (const Survivor& other : ranked)
    if (other.divergence.majority || other.divergence.first == Index(0) ||
        !best.divergence.majority)
      committed = std::max(committed, other.commit);
  std::string out;
  if (committed > s.usable_last)
    out = entries_text(s.usable_last, committed) + ", known to be committed";
  if (best.usable_last > committed)
    out += (out.empty() ? "" : "; ") + entries_text(committed, best.usable_last) +
           ", which may have been committed";
  return out;
}

const char* incompleteness(const Survivor& s) {
  if (s.files.is_wal_only()) return "is only a WAL";
  return s.files.holds_lost_writes() ? "is damaged, but holds writes that its cluster has lost"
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
    ++voters;
    unseen += std::ranges::none_of(survivors, [&](const Survivor& s) {
      return s.complete && s.identity().node_id.value() == id;
    });
  }
  const auto has_pending_change = [](const Survivor& s) {
    return std::ranges::any_of(
        s.files.conf_changes, [&](const ConfChangeAt& at) { return at.index > s.files.applied(); });
  };
  if (voters == 0 || std::ranges::any_of(survivors, has_pending_change))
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
  Survivor out{std::move(dir), e, judgement.verdict, judgement.committed};
  const bool refused = judgement.repair.kind == RepairKind::kRefused;
  out.unusable =
      !judgement.mismatches.empty() || e.is_wal_only() || (refused && !e.has_usable_db());
  // A directory that holds lost writes is refused even if it is intact.
  const bool intact = !refused || (e.holds_lost_writes() && e.faults.empty());
  out.complete = intact && !out.unusable && !e.is_known_incomplete() &&
                 !e.member_would(Outcome::kNeedsPeers) && judgement.repair.given_up.empty();
  if (e.db) {
    out.revision = current_revision(*e.db);
    out.members = member_ids(e.db->membership.members);
  } else if (const auto snap = std::ranges::find(e.snaps, true, &SnapFacts::readable);
             snap != e.snaps.end()) {
    out.members = snap->members;
  }
  // What the db has applied needs no log.
  Index from = std::max(std::max(e.entries.first(), Index(1)) - 1, e.applied());
  // Nor is a log of use that begins behind what the db lacks.
  if (judgement.lacks_entries()) {
    const IndexRange& gap = (judgement.purged.empty() ? judgement.lost : judgement.purged).front();
    from = std::max(std::min(from, gap.first - 1), e.applied());
  }
  out.usable_last = e.entries.good_through(from);
  out.last_term = term_of(e, judgement, out.usable_last);
  return out;
}

void rank(std::vector<Survivor>& survivors) {
  for (const Survivor& s : survivors) {
    TRUSS_CHECK(s.identity().cluster_id == survivors.front().identity().cluster_id &&
                    std::ranges::count(survivors, s.identity(), &Survivor::identity) == 1,
                "raft's rules rank only different members of one cluster");
  }
  const auto dirs = tool::each(survivors, &Survivor::dir);
  std::ranges::sort(survivors, std::greater(), [](const Survivor& s) {
    // Equal logs lead to the same data, unless the databases differ.
    const bool needs_no_repair = s.verdict == Verdict::kClean && s.other_db.empty();
    return std::tuple(!s.unusable, s.divergence.majority, s.last_term, s.usable_last,
                      needs_no_repair, s.files.applied(), s.revision);
  });

  const std::string unseen = unseen_writes(survivors);
  for (Survivor& s : survivors) {
    const auto other = std::ranges::find(survivors, dirs.at(s.divergence.other), &Survivor::dir);
    std::vector<std::string> losses = {other_side(s, *other)};
    if (s.divergence.first == Index(0) || s.divergence.majority)
      losses.push_back(further_entries(s, survivors));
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
    if (s.files.is_wal_only())
      s.loses = "an unknown amount of data: this is a WAL without its database";
    if (s.loses.empty()) s.loses = "no entry that is known to be committed";
  }
}

}  // namespace truss::waltool
