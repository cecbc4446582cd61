#include "divergence/divergence.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

namespace truss::server {
namespace {

/// The last change of a key on one member. All fields are zero if the member lacks the key.
struct StoredChange {
  std::int64_t revision = 0;
  std::uint32_t record_hash = 0;  ///< also covers `sub`
  std::int64_t sub = 0;

  friend bool operator==(const StoredChange&, const StoredChange&) = default;
};
/// The last change of one key on each member.
using StoredChanges = std::vector<StoredChange>;
/// Identifies a key by its first bytes and the hash of the whole key.
using SlotKeyName = std::pair<std::string, std::uint32_t>;

/// Returns the lowest key at which a member's list was truncated, or nullopt if none was. From that
/// key on, absence from a list does not show that the member lacks a key.
std::optional<std::string> first_unknown(const std::vector<MemberKeys>& members) {
  std::optional<std::string> first;
  for (const MemberKeys& m : members) {
    if (!m.found.more) continue;
    const std::string last = m.found.keys.empty() ? "" : m.found.keys.back().key;
    first = first ? std::min(*first, last) : last;
  }
  return first;
}

std::map<SlotKeyName, StoredChanges> changes_by_key(const std::vector<MemberKeys>& members) {
  const auto unknown = first_unknown(members);
  std::map<SlotKeyName, StoredChanges> keys;
  for (std::size_t i = 0; i < members.size(); ++i) {
    for (const cluster::StoredKey& key : members[i].found.keys) {
      if (unknown && key.key >= *unknown) continue;
      StoredChanges& changes = keys[{key.key, key.key_hash}];
      changes.resize(members.size());
      changes[i] = {key.revision, key.record_hash, key.sub};
    }
  }
  return keys;
}

std::optional<StoredChange> majority_change(const StoredChanges& changes,
                                            const std::vector<MemberKeys>& members,
                                            std::size_t voters) {
  for (const StoredChange& change : changes) {
    std::size_t same = 0;
    for (std::size_t i = 0; i < members.size(); ++i) {
      if (members[i].is_voter && changes[i] == change) ++same;
    }
    if (2 * same > voters) return change;
  }
  return std::nullopt;
}

/// Returns the lowest revision at which any member has the key.
std::int64_t first_change(const StoredChanges& changes) {
  std::int64_t first = INT64_MAX;
  for (const StoredChange& change : changes) {
    if (change.revision > 0) first = std::min(first, change.revision);
  }
  return first;
}

}  // namespace

/// A slot is one of the fixed groups into which keys are hashed.
std::vector<std::uint32_t> differing_slots(const std::vector<MemberSlots>& members) {
  std::vector<std::uint32_t> out;
  for (std::uint32_t slot = 0; slot < cluster::kSlots; ++slot) {
    const auto differs = [&](const MemberSlots& m) {
      return m.found.slots[slot] != members.front().found.slots[slot];
    };
    if (std::any_of(members.begin(), members.end(), differs)) out.push_back(slot);
  }
  return out;
}

std::vector<Divergence> find_divergences(const std::vector<MemberKeys>& members,
                                         std::size_t voters) {
  // The first revision and the name of each differing key, by the member that is wrong. Keys
  // without a majority are listed under kNoNode.
  std::map<raft::NodeId, std::vector<std::pair<std::int64_t, std::string>>> found;
  for (const auto& [name, changes] : changes_by_key(members)) {
    const bool all_agree = std::equal(changes.begin() + 1, changes.end(), changes.begin());
    if (all_agree) continue;
    const std::pair<std::int64_t, std::string> key = {first_change(changes), name.first};
    const auto majority = majority_change(changes, members, voters);
    if (!majority) found[raft::kNoNode].push_back(key);
    for (std::size_t i = 0; majority && i < members.size(); ++i) {
      if (changes[i] == *majority) continue;
      found[members[i].member].push_back(key);
    }
  }
  std::vector<Divergence> out;
  for (auto& [member, keys] : found) {
    std::sort(keys.begin(), keys.end());
    Divergence& divergence = out.emplace_back(Divergence{member, {}});
    for (auto& [revision, key] : keys) divergence.keys.push_back(std::move(key));
  }
  return out;
}

}  // namespace truss::server
