#include "target_pool.h"

#include <algorithm>
#include <utility>

namespace truss::proxy {

TargetPool::TargetPool(std::vector<Target> targets, Random& random) : random_(random) {
  for (Target& target : targets) entries_.push_back({std::move(target)});
}

std::optional<std::string> TargetPool::pick(const std::vector<std::string>& tried) {
  for (const bool unreachable : {false, true}) {
    std::vector<const Entry*> among;
    for (const Entry& entry : entries_) {
      const bool was_tried =
          std::find(tried.begin(), tried.end(), entry.target.address) != tried.end();
      if (entry.unreachable != unreachable || was_tried) continue;
      if (!among.empty() && entry.target.priority > among.front()->target.priority) continue;
      if (!among.empty() && entry.target.priority < among.front()->target.priority) among.clear();
      among.push_back(&entry);
    }
    if (!among.empty()) return choose(among)->target.address;
  }
  return std::nullopt;
}

/// Chooses by weight. As in RFC 2782, a target with weight 0 has a very small chance if others have
/// a weight.
const TargetPool::Entry* TargetPool::choose(const std::vector<const Entry*>& among) {
  std::uint64_t weights = 0;
  for (const Entry* entry : among) weights += entry->target.weight;
  if (weights == 0) return among[turn_++ % among.size()];
  // Each target's share is 100 times its weight plus 1, which gives weight 0 its small chance.
  std::uint64_t mark = random_.below(100 * weights + among.size());
  for (const Entry* entry : among) {
    const std::uint64_t share = std::uint64_t{100} * entry->target.weight + 1;
    if (mark < share) return entry;
    mark -= share;
  }
  return among.back();
}

bool TargetPool::set_unreachable(const std::string& address, bool unreachable) {
  bool changed = false;
  for (Entry& entry : entries_) {
    if (entry.target.address == address)
      changed |= std::exchange(entry.unreachable, unreachable) != unreachable;
  }
  return changed;
}

std::vector<std::string> TargetPool::unreachable() const {
  std::vector<std::string> out;
  for (const Entry& entry : entries_) {
    if (entry.unreachable) out.push_back(entry.target.address);
  }
  return out;
}

}  // namespace truss::proxy
