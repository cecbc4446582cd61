#include <algorithm>
#include <optional>
#include <set>

#include "truss/common/crc32c.h"
#include "truss/raft/codec.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/operation.h"
#include "truss/waltool/survey.h"

namespace truss::waltool {
namespace {

using raft::Index;

/// Holds a checksum for each entry of a WAL. The checksum of a missing entry is 0.
struct EntrySums {
  Index first{};
  std::vector<std::uint32_t> sums;

  void add(const LogEntry& entry) {
    if (sums.empty()) first = entry.index;
    const char type = entry.type == raft::EntryType::kNormal ? 0 : 1;
    const std::string head = std::to_string(entry.term.value()) + type;
    sums.resize(entry.index.value() - first.value());  // fills a gap with zeros
    sums.push_back(std::max(crc32c(entry.data, crc32c(head)), 1U));
  }
  Index end() const { return first + sums.size(); }
  std::uint32_t at(Index index) const { return sums[index.value() - first.value()]; }
};

std::optional<Index> first_difference(const EntrySums& a, const EntrySums& b) {
  for (Index i = std::max(a.first, b.first); i < std::min(a.end(), b.end()); ++i)
    if (a.at(i) != 0 && b.at(i) != 0 && a.at(i) != b.at(i)) return i;
  return std::nullopt;
}

bool is_forced_removal(const LogEntry& entry) {
  if (entry.type != raft::EntryType::kConfChange) return false;
  const auto change = raft::decode_conf_change(entry.data);
  return change && is_forced(*change);
}

Result<> read_divergent_entries(FileSystem& fs, const DataDir& dir, Divergence& divergence) {
  std::set<std::string, std::less<>> keys;
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    if (entry.index < divergence.first) return true;
    divergence.last = entry.index;
    divergence.alone |= is_forced_removal(entry);
    for (const Touch& touch : decode_operation(entry.type, entry.data).touches)
      if (touch.kind != OperationKind::kRange && !keys.contains(touch.key)) keys.emplace(touch.key);
    return true;
  }));
  divergence.wrote.count = keys.size();
  for (const std::string& key : keys)
    if (divergence.wrote.keys.size() < WrittenKeys::kMaxListed)
      divergence.wrote.keys.push_back(key);
  return {};
}

/// Ranks the cost of discarding divergent entries. Entries committed by a majority rank highest.
int weight(const Divergence& p) { return p.majority ? 2 : p.committed ? 1 : 0; }

}  // namespace

Result<std::vector<Divergence>> compare_histories(FileSystem& fs,
                                                  const std::vector<LogOfMember>& logs) {
  std::vector<Divergence> out(logs.size());
  if (logs.size() < 2) return out;
  std::vector<EntrySums> sums(logs.size());
  for (std::size_t i = 0; i < logs.size(); ++i) {
    TRUSS_TRY(each_entry(fs, logs[i].dir, [&](const LogEntry& entry) {
      sums[i].add(entry);
      return true;
    }));
  }
  std::vector<std::vector<std::size_t>> others(logs.size());
  for (std::size_t i = 0; i < logs.size(); ++i) {
    for (std::size_t n = 0; n < logs.size(); ++n) {
      const auto differs = n == i ? std::nullopt : first_difference(sums[i], sums[n]);
      if (!differs) continue;
      others[i].push_back(n);
      out[i].first = out[i].first == Index(0) ? *differs : std::min(out[i].first, *differs);
    }
    if (others[i].empty()) continue;
    out[i].committed = logs[i].commit >= out[i].first;
    TRUSS_TRY(read_divergent_entries(fs, logs[i].dir, out[i]));
    // If two members committed different entries at one index, only one can have had a majority.
    out[i].majority = out[i].committed && !out[i].alone;
  }
  for (std::size_t i = 0; i < logs.size(); ++i) {
    if (others[i].empty()) continue;
    out[i].other = *std::ranges::max_element(
        others[i], {}, [&](std::size_t n) { return std::pair(weight(out[n]), out[n].last); });
    out[i].lacks = out[out[i].other].wrote;
  }
  return out;
}

}  // namespace truss::waltool
