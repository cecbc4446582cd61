#include "usage/top_prefixes.h"

#include <absl/hash/hash.h>

#include <map>

#include "usage/usage_names.h"

namespace truss::api {
namespace {

/// The prefixes below one parent.
struct Siblings {
  std::size_t count = 0;
  std::uint64_t load = 0;  ///< includes the load that has already moved to the parent
};

/// A prefix is listed if it has few siblings, or at least 5% of the load below its parent.
bool is_listed_alone(std::uint64_t load, const Siblings& siblings) {
  constexpr std::size_t kFewSiblings = 8;
  return siblings.count <= kFewSiblings || load >= siblings.load / 20;
}

template <class... OnEvict>
void add_prefix(TopUsage& sketch, ByteView prefix, const Usage& usage, OnEvict... on_evict) {
  sketch.add(
      absl::HashOf(hashable(prefix)), usage, [prefix](std::string& name) { name = prefix; },
      on_evict...);
}

}  // namespace

void TopPrefixes::add(ByteView prefix, const Usage& usage) {
  add_prefix(prefixes_, prefix, usage, [this](const TopUsage::Entry& evicted) {
    add_prefix(parents_, usage_parent(evicted.name), evicted.usage);
  });
}

void TopPrefixes::merge(const TopPrefixes& other) {
  parents_.merge(other.parents_);
  for (const TopUsage::Entry& entry : other.prefixes_.entries()) add(entry.name, entry.usage);
}

void TopPrefixes::clear() {
  prefixes_.clear();
  parents_.clear();
}

std::vector<PrefixUsage> TopPrefixes::heaviest(std::size_t count) const {
  std::map<ByteView, Siblings> below;
  for (const TopUsage::Entry& entry : parents_.entries())
    below[entry.name].load = entry.usage.load();
  for (const TopUsage::Entry& entry : prefixes_.entries()) {
    Siblings& siblings = below[usage_parent(entry.name)];
    ++siblings.count;
    siblings.load += entry.usage.load();
  }
  TopUsage listed(prefixes_.entries().size() + parents_.entries().size() + 2);  // never evicts
  listed.merge(parents_);
  for (const TopUsage::Entry& entry : prefixes_.entries()) {
    const ByteView parent = usage_parent(entry.name);
    const bool alone = is_listed_alone(entry.usage.load(), below[parent]);
    add_prefix(listed, alone ? ByteView(entry.name) : parent, entry.usage);
  }
  std::vector<PrefixUsage> out;
  for (const TopUsage::Entry* entry : listed.heaviest(count))
    out.push_back({entry->name, entry->usage});
  return out;
}

}  // namespace truss::api
