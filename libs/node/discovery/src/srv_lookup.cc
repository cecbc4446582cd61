#include "truss/discovery/srv_lookup.h"

#include <algorithm>

#include "truss/net/resolver.h"

namespace truss::discovery {

Result<std::vector<SrvRecord>> SrvLookup::look_up(const std::string& service,
                                                  const std::string& domain) {
  const std::string name = "_" + service + "._tcp." + domain;
  const auto found = net::Resolver(name_server_).await(net::LookupKind::kServices, {name}).front();
  if (!found) {
    const Code code = found.error().code;
    return fail(code == Code::kDeadlineExceeded ? Code::kUnavailable : code, found.error().message);
  }
  std::vector<SrvRecord> records;
  for (const net::NameRecord& one : *found) {
    records.push_back({one.host, one.port, one.priority, one.weight});
  }
  order(records);
  return records;
}

/// Sorts the records by priority and weight, as RFC 2782 specifies.
void SrvLookup::order(std::vector<SrvRecord>& records) {
  std::stable_sort(records.begin(), records.end(), [](const SrvRecord& a, const SrvRecord& b) {
    return a.priority != b.priority ? a.priority < b.priority : a.weight < b.weight;
  });
  // Each iteration picks one of the remaining records of the same priority, at random in proportion
  // to its weight, and moves that record to `first`.
  for (auto first = records.begin(); first != records.end(); ++first) {
    const auto last = std::find_if(first, records.end(), [&](const SrvRecord& record) {
      return record.priority != first->priority;
    });
    std::uint64_t weights = 0;
    for (auto it = first; it != last; ++it) weights += it->weight;
    std::uint64_t mark = random_.below(weights + 1);
    auto chosen = first;
    while (std::next(chosen) != last && mark > chosen->weight) mark -= (chosen++)->weight;
    std::rotate(first, chosen, std::next(chosen));
  }
}

}  // namespace truss::discovery
