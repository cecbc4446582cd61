#include "truss/top/report.h"

#include <algorithm>
#include <map>

#include "truss/common/first_directory.h"

namespace truss::top {
namespace {

/// Adds `part` to `sum`. The amounts that accumulate over time are multiplied by `factor`.
void add_usage(Usage& sum, const Usage& part, double factor) {
  constexpr double kLargest = 1e18;
  for (const UsageField& field : kUsageFields) {
    const std::uint64_t amount = part.*field.value;
    const bool exact = factor == 1 || field.value == &Usage::open_watches;
    sum.*field.value +=
        exact
            ? amount
            : static_cast<std::uint64_t>(std::min(static_cast<double>(amount) * factor, kLargest));
  }
}

template <class Entry, class Key>
void add_entries(std::vector<Entry>& sum, const std::vector<Entry>& part, Key Entry::*key,
                 double factor) {
  for (const Entry& entry : part) {
    auto found = std::ranges::find(sum, entry.*key, key);
    if (found == sum.end()) found = sum.insert(sum.end(), Entry{entry.*key});
    add_usage(found->usage, entry.usage, factor);
  }
}

template <class Entry>
void keep_heaviest(std::vector<Entry>& entries, std::size_t most) {
  std::stable_sort(entries.begin(), entries.end(),
                   [](const Entry& a, const Entry& b) { return a.usage.load > b.usage.load; });
  if (entries.size() > most) entries.resize(most);
}

/// The members' windows differ in length, so a sum can keep either the amounts or the rates exact.
/// For rates, each member's amounts are scaled to the longest window, unless its own is under 10
/// seconds.
enum class Exact : bool { kAmounts, kRates };

Window combine_windows(const std::vector<Load>& loads, Window Load::*window, Exact exact) {
  Window out;
  for (const Load& load : loads) out.seconds = std::max(out.seconds, (load.*window).seconds);
  for (const Load& load : loads) {
    const Window& part = load.*window;
    const bool scaled = exact == Exact::kRates && part.seconds >= 10;
    const double factor = scaled ? out.seconds / part.seconds : 1;
    add_usage(out.total, part.total, factor);
    add_entries(out.clients, part.clients, &Client::identity, factor);
    add_entries(out.prefixes, part.prefixes, &Prefix::prefix, factor);
  }
  keep_heaviest(out.clients, kMaxEntries);
  out.prefixes = fit_prefixes(std::move(out.prefixes), kMaxEntries);
  return out;
}

/// Aligns the series at their current minutes, so that the members' clocks do not matter.
void add_minutes(std::vector<Minute>& sum, const std::vector<Minute>& part) {
  if (part.size() > sum.size()) sum.insert(sum.begin(), part.size() - sum.size(), Minute{});
  auto to = sum.rbegin();
  for (auto from = part.rbegin(); from != part.rend(); ++from, ++to) {
    to->requests_per_second += from->requests_per_second;
    to->bytes_in_per_second += from->bytes_in_per_second;
    to->bytes_out_per_second += from->bytes_out_per_second;
    to->p50_seconds = std::max(to->p50_seconds, from->p50_seconds);
    to->p99_seconds = std::max(to->p99_seconds, from->p99_seconds);
  }
}

}  // namespace

std::vector<Prefix> fit_prefixes(std::vector<Prefix> prefixes, std::size_t most) {
  keep_heaviest(prefixes, prefixes.size());
  std::map<std::string_view, Usage> rows;
  for (const Prefix& one : prefixes) add_usage(rows[one.prefix], one.usage, 1);
  const auto has_place = [&](const Prefix& one) {
    const auto rivals = std::ranges::count_if(rows, [&](const auto& row) {
      return row.second.load >= one.usage.load && row.first != one.prefix;
    });
    return static_cast<std::size_t>(rivals) < most;
  };
  for (std::size_t rank = prefixes.size(); rank-- > 0;) {
    const Prefix& one = prefixes[rank];
    if (rank < most && has_place(one)) break;
    if (const auto row = rows.extract(one.prefix))
      add_usage(rows[first_directory(one.prefix)], row.mapped(), 1);
  }
  std::vector<Prefix> out;
  for (const auto& [name, usage] : rows) out.push_back({std::string(name), usage});
  keep_heaviest(out, most);
  return out;
}

Load combine(const std::vector<Load>& loads) {
  Load out{combine_windows(loads, &Load::recent, Exact::kRates),
           combine_windows(loads, &Load::last_minute, Exact::kAmounts),
           combine_windows(loads, &Load::last_hour, Exact::kAmounts)};
  for (const Load& load : loads) add_minutes(out.minutes, load.minutes);
  return out;
}

double recent_p99(const std::vector<Minute>& minutes) {
  double out = 0;
  for (std::size_t i = 1; i <= std::min<std::size_t>(minutes.size(), 2); ++i)
    out = std::max(out, minutes[minutes.size() - i].p99_seconds);
  return out;
}

double per_second(std::uint64_t amount, const Window& window) {
  return static_cast<double>(amount) / std::max(window.seconds, 1.0);
}

}  // namespace truss::top
