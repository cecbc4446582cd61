#include "usage/top_prefixes.h"

#include <absl/hash/hash.h>

#include "truss/common/first_directory.h"
#include "usage/usage_names.h"

namespace truss::api {
namespace {

template <class... OnEvict>
void add_prefix(TopUsage& sketch, ByteView prefix, const Usage& usage, OnEvict... on_evict) {
  sketch.add(
      absl::HashOf(hashable(prefix)), usage, [prefix](std::string& name) { name = prefix; },
      on_evict...);
}

}  // namespace

void TopPrefixes::add(ByteView prefix, const Usage& usage) {
  add_prefix(prefixes_, prefix, usage, [this](const TopUsage::Entry& evicted) {
    add_prefix(parents_, first_directory(evicted.name), evicted.usage);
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

std::vector<PrefixUsage> TopPrefixes::all() const {
  const std::size_t count = prefixes_.entries().size() + parents_.entries().size();
  TopUsage both(count + 2);  // never evicts
  both.merge(parents_);
  both.merge(prefixes_);
  std::vector<PrefixUsage> out;
  for (const TopUsage::Entry* entry : both.heaviest(count))
    out.push_back({entry->name, entry->usage});
  return out;
}

}  // namespace truss::api
