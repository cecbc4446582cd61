#include "divergence/majority.h"

#include <algorithm>
#include <functional>

namespace truss::server {
namespace {

bool knows_revision(const MemberData& data) { return data.report && data.report->revision > 0; }

/// An entry never lowers the revision, and raises it by at most one.
bool revisions_conflict(const MemberData& a, const MemberData& b) {
  if (!knows_revision(a) || !knows_revision(b)) return false;
  const bool a_is_first = a.report->applied <= b.report->applied;
  const extensions::DataReport& first = a_is_first ? *a.report : *b.report;
  const extensions::DataReport& last = a_is_first ? *b.report : *a.report;
  return last.revision < first.revision ||
         static_cast<std::uint64_t>(last.revision - first.revision) >
             last.applied.value() - first.applied.value();
}

bool members_differ(const MemberData& a, const MemberData& b) {
  return revisions_conflict(a, b) || (!a.slots.empty() && !b.slots.empty() && a.slots != b.slots);
}

bool members_are_identical(const MemberData& a, const MemberData& b) {
  return !a.slots.empty() && a.slots == b.slots && !revisions_conflict(a, b);
}

std::ptrdiff_t majority_size(const std::vector<MemberData>& members) {
  return std::ranges::count_if(members, &MemberData::is_voter) / 2 + 1;
}

template <class Predicate>
bool holds_for_majority(const std::vector<MemberData>& members, Predicate holds) {
  const auto counts = [&](const MemberData& data) { return data.is_voter && holds(data); };
  return std::ranges::count_if(members, counts) >= majority_size(members);
}

bool agrees_with_majority(const MemberData& data, const std::vector<MemberData>& members) {
  return holds_for_majority(
      members, [&](const MemberData& voter) { return members_are_identical(data, voter); });
}

/// A conflict with one voter of the majority is not enough. The voters are identical only at the
/// compared revision, so that voter may be the one that went wrong afterwards.
bool differs_from_majority(const MemberData& data, const std::vector<MemberData>& members) {
  return std::ranges::any_of(members, [&](const MemberData& model) {
    return holds_for_majority(members, [&](const MemberData& voter) {
      return members_are_identical(model, voter) && members_differ(data, voter);
    });
  });
}

/// A voter without evidence differs from no other, so this is true for it.
bool may_belong_to_majority(const MemberData& data, const std::vector<MemberData>& members) {
  return data.is_voter && holds_for_majority(members, [&](const MemberData& voter) {
           return !members_differ(data, voter);
         });
}

}  // namespace

MajorityVerdict judge_members(const std::vector<MemberData>& members) {
  MajorityVerdict verdict;
  for (const MemberData& data : members) {
    if (agrees_with_majority(data, members)) {
      verdict.agreeing.push_back(data.member);
    } else if (differs_from_majority(data, members)) {
      verdict.differing.push_back(data.member);
    }
  }
  verdict.is_split = std::ranges::none_of(
      members, [&](const MemberData& data) { return may_belong_to_majority(data, members); });
  return verdict;
}

std::optional<std::int64_t> revision_of_majority(const std::vector<MemberData>& members) {
  std::vector<std::int64_t> revisions;
  bool has_conflict = false;
  for (const MemberData& data : members) {
    if (!data.is_voter || !knows_revision(data)) continue;
    revisions.push_back(data.report->revision);
    has_conflict |= std::ranges::any_of(members, [&](const MemberData& other) {
      return other.is_voter && revisions_conflict(data, other);
    });
  }
  if (!has_conflict || std::ssize(revisions) < majority_size(members)) return std::nullopt;
  std::ranges::sort(revisions, std::greater<>());
  return *(revisions.begin() + majority_size(members) - 1);
}

}  // namespace truss::server
