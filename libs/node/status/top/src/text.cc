#include "truss/top/text.h"

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <utility>

#include "truss/common/format.h"
#include "truss/common/visible_text.h"

namespace truss::top {
namespace {

std::string row_name(const Client& client, const std::vector<Client>& /*all*/) {
  return client_text(client.identity);
}

/// A row is not the total of its directory if some of the directory's keys have another row.
std::string row_name(const Prefix& prefix, const std::vector<Prefix>& all) {
  if (prefix.prefix.empty()) return "(no prefix)";
  if (!prefix.prefix.ends_with('/') && !prefix.prefix.ends_with(':')) return prefix.prefix;
  const bool is_remainder = std::ranges::any_of(all, [&](const Prefix& other) {
    return other.prefix != prefix.prefix && other.prefix.starts_with(prefix.prefix);
  });
  return is_remainder ? prefix.prefix + " (other keys)" : prefix.prefix;
}

template <class Entry>
std::vector<UsageRow> rows_and_rest(const std::vector<Entry>& entries, const Usage& total,
                                    std::size_t most, const char* rest_name) {
  std::vector<UsageRow> rows;
  Usage rest = total;
  for (std::size_t i = 0; i < std::min(entries.size(), most); ++i) {
    rows.push_back({row_name(entries[i], entries), entries[i].usage});
    for (const UsageField& field : kUsageFields)
      rest.*field.value -= std::min(rest.*field.value, entries[i].usage.*field.value);
  }
  if (rest.load <= total.load / 200) return rows;
  const auto lighter = [&](const UsageRow& row) { return row.usage.load < rest.load; };
  rows.insert(std::ranges::find_if(rows, lighter), {rest_name, rest});
  return rows;
}

}  // namespace

std::string count_text(std::uint64_t count) {
  std::string out = std::to_string(count);
  for (std::size_t at = out.size(); at > 3; at -= 3) out.insert(at - 3, 1, ',');
  return out;
}

std::string rate_text(double a_second) {
  if (a_second >= 9.5)
    return count_text(static_cast<std::uint64_t>(std::llround(a_second))) + " /s";
  char text[32];
  std::snprintf(text, sizeof text, "%.1f /s", a_second);
  return text;
}

std::string shortened(std::string_view name, std::size_t most) {
  if (name.size() <= most) return std::string(name);
  // The cuts move off UTF-8 continuation bytes, so that no character is split.
  const auto inside = [&](std::size_t at) {
    return (static_cast<unsigned char>(name[at]) & 0xC0) == 0x80;
  };
  std::size_t head = most / 2;
  std::size_t tail = name.size() - most / 2;
  for (int i = 0; i < 3 && head > 0 && inside(head); ++i) --head;
  for (int i = 0; i < 3 && tail + 1 < name.size() && inside(tail); ++i) ++tail;
  return std::string(name.substr(0, head)) + "…" + std::string(name.substr(tail));
}

std::string plural(std::uint64_t count, const std::string& one, const std::string& many) {
  return count_text(count) + " " + (count == 1 ? one : many);
}

std::string microseconds_text(std::uint64_t duration_us) {
  return seconds_text(static_cast<double>(duration_us) / 1e6);
}

std::string percent_text(double share) {
  return std::to_string(std::lround(std::clamp(share, 0.0, 1.0) * 100)) + "%";
}

std::string time_text(std::int64_t unix_seconds) {
  constexpr std::int64_t kEndOfYear9999 = 253'402'300'799;
  const std::chrono::seconds time(std::clamp<std::int64_t>(unix_seconds, 0, kEndOfYear9999));
  return format_utc(std::chrono::sys_seconds(time), "%Y-%m-%d %H:%M:%S");
}

std::string client_text(const Identity& identity) {
  constexpr std::size_t kNameBytes = 64;
  std::string out;
  if (!identity.user.empty()) out = "user " + shortened(identity.user, kNameBytes);
  if (!identity.certificate.empty() && identity.certificate != identity.user) {
    out += (out.empty() ? "certificate " : ", certificate ") +
           shortened(identity.certificate, kNameBytes);
  }
  if (!identity.address.empty())
    out += (out.empty() ? "" : " at ") +
           (identity.address == "@" ? "a Unix socket" : identity.address);
  if (out.empty()) out = "an unknown client";
  if (!identity.user_agent.empty()) out += " (" + shortened(identity.user_agent, kNameBytes) + ")";
  return visible_text(out);  // A cut can separate a zero-width joiner from its word.
}

std::string software_text(const MemberStatus& status) {
  if (status.software.empty()) return {};
  const std::string etcd = "etcd " + status.etcd_version;
  if (status.software != "truss") return etcd;
  return "Truss " + status.truss_version + " (" + etcd + ")";
}

std::string state_text(const MemberStatus& status) {
  if (status.down)
    return (status.down->exact ? "down since " : "down at least since ") +
           time_text(status.down->since);
  std::string out = status.state;
  std::ranges::replace(out, '_', ' ');
  return out;
}

std::vector<UsageCell> usage_cells(const Usage& usage, const Usage& total) {
  const auto unless_zero = [](std::uint64_t amount, std::string (*format)(std::uint64_t)) {
    return amount == 0 ? "-" : format(amount);
  };
  const auto all = static_cast<double>(std::max<std::uint64_t>(total.load, 1));
  return {{"Load", percent_text(static_cast<double>(usage.load) / all)},
          {"Requests", unless_zero(usage.requests, count_text)},
          {"Writes", unless_zero(usage.writes, count_text)},
          {"In", unless_zero(usage.bytes_in, binary_size_text)},
          {"Out", unless_zero(usage.bytes_out, binary_size_text)},
          {"Scanned", unless_zero(usage.keys_scanned, count_text)},
          {"Watches", unless_zero(std::max(usage.watches, usage.open_watches), count_text)},
          {"Events", unless_zero(usage.events, count_text)},
          {"Leases", unless_zero(usage.leases, count_text)},
          {"Time", unless_zero(usage.server_time_us, microseconds_text)},
          {"Throttled", unless_zero(usage.throttled_us, microseconds_text)}};
}

std::vector<UsageRow> usage_rows(const std::vector<Client>& clients, const Usage& total,
                                 std::size_t most) {
  return rows_and_rest(clients, total, most, "(not listed)");
}

std::vector<UsageRow> usage_rows(const std::vector<Prefix>& prefixes, const Usage& total,
                                 std::size_t most) {
  Usage of_prefixes = total;
  of_prefixes.open_watches = 0;  // Prefixes count watches only when they are created.
  return rows_and_rest(fit_prefixes(prefixes, most), of_prefixes, most,
                       "(not listed, or without a key)");
}

}  // namespace truss::top
