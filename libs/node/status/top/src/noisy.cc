// Finds noisy clients. Each Measure is one resource with two limits. A client exceeds a measure if
// it is above `limit` and has at least kMinShare of the total, or if it is above the lower
// `crowd_limit` and far above the median client (stands_out()). find_noisy() collects such clients
// from the recent window and then from the last minute, and describes the first few.

#include "truss/top/noisy.h"

#include <algorithm>
#include <optional>

#include "truss/top/text.h"

namespace truss::top {
namespace {

using Amount = std::uint64_t Usage::*;

/// One way in which a client can be noisy.
struct Measure {
  Amount amount;
  double limit;        ///< per second, or in total for open watches
  double crowd_limit;  ///< applies instead to a client that stands out among many
  const char* verb;
  std::string (*format)(std::uint64_t);
  const char* noun;
};

constexpr double kMebibyte = 1 << 20;

std::string load_text(std::uint64_t nanoseconds) {
  return std::to_string(nanoseconds / 1'000'000'000) + " s";
}

// The first measure that a client exceeds describes it, so causes come before their effects.
// Server time and throttled time are not measures, because a slow disk raises them for any client.
constexpr Measure kMeasures[] = {
    {&Usage::connections, 75, 15, "opened", count_text, " connections"},
    {&Usage::open_watches, 4000, 2000, "holds", count_text, " watches"},
    {&Usage::leases, 500, 100, "was granted", count_text, " leases"},
    {&Usage::bytes_out, 20 * kMebibyte, 4 * kMebibyte, "received", binary_size_text, ""},
    {&Usage::keys_scanned, 250'000, 50'000, "scanned", count_text, " keys"},
    {&Usage::events, 20'000, 4000, "received", count_text, " watch events"},
    {&Usage::watches, 500, 100, "created", count_text, " watches"},
    {&Usage::requests, 4000, 1000, "sent", count_text, " requests"},
    {&Usage::bytes_in, 12 * kMebibyte, 2 * kMebibyte, "sent", binary_size_text, ""},
    // The load is in nanoseconds, so this limit is half a core.
    {&Usage::load, 0.5e9, 0.5e9, "used", load_text, " of processing time"},
};

constexpr double kShortestSeconds = 10;  // A burst right after a start is not a rate.
constexpr double kMinShare = 0.2;        // Clients that share a load evenly are not noisy.
constexpr std::size_t kCrowd = 10;       // the fewest clients whose median is meaningful
constexpr double kStandsOut = 10;        // the factor by which a client must exceed the median

double part_of(std::uint64_t part, std::uint64_t whole) {
  return whole == 0 ? 0 : std::min(static_cast<double>(part) / static_cast<double>(whole), 1.0);
}

bool stands_out(const Client& client, Amount amount, const Window& window) {
  if (window.clients.size() < kCrowd) return false;
  std::vector<std::uint64_t> all;
  for (const Client& other : window.clients) all.push_back(other.usage.*amount);
  std::ranges::sort(all);
  return static_cast<double>(client.usage.*amount) >=
         kStandsOut * static_cast<double>(all[all.size() / 2]);
}

/// Returns the ratio of the client's rate to `measure.limit`, or 0 if the client is not noisy in
/// it.
double excess(const Client& client, const Measure& measure, const Window& window) {
  const std::uint64_t amount = client.usage.*measure.amount;
  const double seconds =
      measure.amount == &Usage::open_watches ? 1 : std::max(window.seconds, kShortestSeconds);
  const double rate = static_cast<double>(amount) / seconds;
  const bool noisy =
      (rate >= measure.limit && part_of(amount, window.total.*measure.amount) >= kMinShare) ||
      (rate >= measure.crowd_limit && stands_out(client, measure.amount, window));
  return noisy ? rate / measure.limit : 0;
}

/// Returns the prefix that accounts for at least a third of the client's amount even if all other
/// clients use only that prefix. Usage is not recorded for pairs of a client and a prefix.
std::string main_prefix(const Client& client, Amount amount, const Window& window) {
  const auto top = std::ranges::max_element(
      window.prefixes, {}, [amount](const Prefix& prefix) { return prefix.usage.*amount; });
  const std::uint64_t own = client.usage.*amount;
  if (top == window.prefixes.end() || own == 0) return {};
  const std::uint64_t others = std::max(window.total.*amount, own) - own;
  const std::uint64_t used = top->usage.*amount;
  return used > others && used - others >= own / 3 ? top->prefix : std::string();
}

/// A noisy client: the first measure that it exceeds, and its highest ratio of use to limit.
struct Suspect {
  Client client{};
  const Measure* measure = nullptr;
  double excess = 0;
  std::string prefix{};
};

std::optional<Suspect> examine(const Client& client, const Window& window) {
  Suspect out{client};
  for (const Measure& measure : kMeasures) {
    const double times = excess(client, measure, window);
    if (times == 0) continue;
    if (out.measure == nullptr) out.measure = &measure;
    out.excess = std::max(out.excess, times);
    // Prefixes have no open watches, but they have the watches that were created.
    const bool open = measure.amount == &Usage::open_watches;
    if (out.prefix.empty())
      out.prefix = main_prefix(client, open ? &Usage::watches : measure.amount, window);
  }
  if (out.measure == nullptr) return std::nullopt;
  return out;
}

std::string summary_of(const Noisy& noisy, const Measure& measure, Names names) {
  constexpr std::size_t kPrefixBytes = 60;
  std::string out = names == Names::kShown ? client_text(noisy.client.identity) : "a client";
  out += std::string(" ") + measure.verb + " " +
         measure.format(noisy.client.usage.*measure.amount) + measure.noun;
  if (measure.amount != &Usage::open_watches) out += " in the last minute";
  if (!noisy.prefix.empty()) out += ", mostly for " + shortened(noisy.prefix, kPrefixBytes);
  return out;
}

/// Quotes the amounts of the last minute. Unlike a rate, they are exact for a client that has just
/// begun.
Noisy describe(const Suspect& suspect, const Window& minute, Names names) {
  const Measure& measure = *suspect.measure;
  const auto listed = std::ranges::find(minute.clients, suspect.client.identity, &Client::identity);
  Noisy out{listed == minute.clients.end() ? suspect.client : *listed};
  out.measure = std::ranges::find(kUsageFields, measure.amount, &UsageField::value)->name;
  out.share = part_of(out.client.usage.*measure.amount, minute.total.*measure.amount);
  if (names == Names::kShown) {
    out.prefix = suspect.prefix;
  } else {
    out.client.identity = {};
  }
  out.summary = summary_of(out, measure, names);
  return out;
}

/// Looks for the prefix of a client's open watches in a longer window, because the watches may have
/// been created before the window in which they made the client noisy.
void add_prefix_of_watches(const Window& window, Suspect& suspect) {
  if (!suspect.prefix.empty() || suspect.measure->amount != &Usage::open_watches) return;
  const auto listed = std::ranges::find(window.clients, suspect.client.identity, &Client::identity);
  if (listed != window.clients.end())
    suspect.prefix = main_prefix(*listed, &Usage::watches, window);
}

/// Appends the noisy clients of `window` that are not in `suspects` yet, the worst first.
void add_suspects(const Window& window, std::vector<Suspect>& suspects) {
  const auto known = static_cast<std::ptrdiff_t>(suspects.size());
  for (const Client& client : window.clients) {
    const auto same = [&](const Suspect& s) { return s.client.identity == client.identity; };
    if (std::ranges::any_of(suspects, same)) continue;
    if (auto suspect = examine(client, window)) suspects.push_back(*std::move(suspect));
  }
  std::stable_sort(suspects.begin() + known, suspects.end(),
                   [](const Suspect& a, const Suspect& b) { return a.excess > b.excess; });
}

}  // namespace

std::vector<Noisy> find_noisy(const Load& load, Names names) {
  std::vector<Suspect> suspects;
  add_suspects(load.recent, suspects);
  add_suspects(load.last_minute, suspects);
  for (Suspect& suspect : suspects) {
    add_prefix_of_watches(load.last_minute, suspect);
    add_prefix_of_watches(load.last_hour, suspect);
  }
  std::vector<Noisy> out;
  for (std::size_t i = 0; i < std::min(suspects.size(), kMaxNoisy); ++i)
    out.push_back(describe(suspects[i], load.last_minute, names));
  return out;
}

}  // namespace truss::top
