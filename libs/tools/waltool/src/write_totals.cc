#include "truss/waltool/write_totals.h"

#include <algorithm>
#include <tuple>

#include "truss/common/join.h"
#include "truss/waltool/operation.h"

namespace truss::waltool {
namespace {

/// Returns `/a/b/` for `/a/b/c`, or the whole key if it has no slash after its first byte.
std::string prefix_of(ByteView key) {
  const std::size_t slash = key.rfind('/');
  return std::string(slash == ByteView::npos || slash == 0 ? key : key.substr(0, slash + 1));
}

}  // namespace

void WriteTotals::add(const LogEntry& entry, const Operation& operation) {
  const auto count = [&](const std::string& name, std::uint64_t bytes) {
    Total& total = totals_[name];
    ++total.writes;
    total.bytes += bytes;
    if (!operation.user.empty()) total.users.insert(operation.user);
  };
  if (by_ == "user") return count(operation.user, entry.data.size());
  if (by_ == "operation") return count(operation.name, entry.data.size());
  for (const Touch& touch : operation.touches) {
    if (touch.kind == OperationKind::kRange) continue;
    count(by_ == "key" ? std::string(touch.key) : prefix_of(touch.key),
          touch.key.size() + touch.value.size());
  }
}

tool::Table WriteTotals::table(std::size_t limit) const {
  std::vector<std::pair<std::string, Total>> rows(totals_.begin(), totals_.end());
  std::ranges::sort(rows, [](const auto& a, const auto& b) {
    return std::tie(b.second.bytes, a.first) < std::tie(a.second.bytes, b.first);
  });
  rows.resize(std::min(rows.size(), limit));
  tool::Table out({{"BYTES", "bytes"}, {"WRITES", "writes"}, {"NAME", "name"}, {"USERS", "users"}});
  for (const auto& [name, total] : rows) {
    const std::string users = join_words({total.users.begin(), total.users.end()}, " ");
    out.add({total.bytes, total.writes, tool::Bytes{name}, printable(users)});
  }
  return out;
}

}  // namespace truss::waltool
