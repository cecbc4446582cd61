#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "truss/common/log_text.h"
#include "truss/top/report.h"

/// Formats numbers and names for display.
namespace truss::top {

std::string count_text(std::uint64_t count);  ///< `12,345,678`
std::string rate_text(double a_second);       ///< `1,234 /s`
/// Shortens `name` to about `most` bytes. It keeps the beginning and the end, where names usually
/// differ.
std::string shortened(std::string_view name, std::size_t most);
/// Formats a count with its noun: `1 member`, `3 members`.
std::string plural(std::uint64_t count, const std::string& one, const std::string& many);
std::string microseconds_text(std::uint64_t duration_us);  ///< `13.7 ms`
std::string percent_text(double share);                    ///< `97%` for 0.97
std::string time_text(std::int64_t unix_seconds);          ///< `2026-12-27 10:33:12`, in UTC

/// Names a client on one line: `user alice, certificate app at 10.0.0.7 (grpc-go/1.71.0)`.
std::string client_text(const Identity& identity);
/// `Truss 0.5.0 (etcd 3.6.14)`, `etcd 3.6.14`, or an empty string if the software is unknown.
std::string software_text(const MemberStatus& status);
/// `serving`, or `down since 2026-12-27 10:33:12`.
std::string state_text(const MemberStatus& status);

/// One figure of the tables of clients and prefixes.
struct UsageCell {
  const char* title;
  std::string text;
};
/// Returns the figures of one row. `total` is the usage of all clients.
std::vector<UsageCell> usage_cells(const Usage& usage, const Usage& total);

/// One row of the tables of clients and prefixes.
struct UsageRow {
  std::string name;
  Usage usage;
};
/// Returns rows by descending load: `most` for the heaviest entries (see fit_prefixes()), and one
/// for the rest of `total` if that is more than half a percent of the load.
std::vector<UsageRow> usage_rows(const std::vector<Client>& clients, const Usage& total,
                                 std::size_t most);
std::vector<UsageRow> usage_rows(const std::vector<Prefix>& prefixes, const Usage& total,
                                 std::size_t most);

}  // namespace truss::top
