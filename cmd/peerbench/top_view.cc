#include "top_view.h"

#include <algorithm>
#include <cmath>
#include <initializer_list>
#include <sstream>
#include <string_view>
#include <vector>

#include "truss/peertool/screen.h"
#include "truss/tool/report.h"
#include "truss/top/json.h"
#include "truss/top/text.h"

namespace truss::peerbench {
namespace {

using TextRows = std::vector<std::vector<std::string>>;

/// Renders a table whose first row has the titles. The first `numeric_columns` are right-aligned.
std::string render_rows(TextRows rows, std::size_t numeric_columns, tool::Format format) {
  for (std::size_t column = 0; column < numeric_columns; ++column) {
    std::size_t width = 0;
    for (const auto& row : rows) width = std::max(width, row[column].size());
    for (auto& row : rows) row[column].insert(0, width - row[column].size(), ' ');
  }
  std::vector<tool::Column> columns;
  for (const std::string& title : rows.front()) columns.push_back({title, ""});
  tool::Table table(std::move(columns));
  for (std::size_t i = 1; i < rows.size(); ++i) table.add({rows[i].begin(), rows[i].end()});
  return table.render(format);
}

std::size_t characters_in(const std::string& text) {
  return static_cast<std::size_t>(std::ranges::count_if(
      text, [](char c) { return (static_cast<unsigned char>(c) & 0xC0) != 0x80; }));
}

/// Drops the columns with the titles `expendable`, in that order, until the last column fits or has
/// `least` characters. Returns the width that is left for the last column.
std::size_t drop_columns(TextRows& rows, std::initializer_list<std::string_view> expendable,
                         std::size_t least, const TopView& view) {
  if (view.columns == 0) return std::string::npos;
  const auto width = [&](std::size_t column) {
    std::size_t most = 0;
    for (const auto& row : rows) most = std::max(most, characters_in(row[column]));
    return most;
  };
  const auto space = [&] {
    const bool boxed = view.format == tool::Format::kTable;
    std::size_t used = boxed ? 4 : 0;
    for (std::size_t i = 0; i + 1 < rows.front().size(); ++i) used += width(i) + (boxed ? 3 : 2);
    return view.columns - std::min(used, view.columns);
  };
  least = std::min(least, width(rows.front().size() - 1));
  for (const std::string_view title : expendable) {
    const auto column = std::ranges::find(rows.front(), title) - rows.front().begin();
    if (space() >= least || column == std::ssize(rows.front())) continue;
    for (auto& row : rows) row.erase(row.begin() + column);
  }
  return std::max(space(), least);
}

/// Returns why the reporting member cannot commit writes, or an empty string if it can.
std::string quorum_problem(const top::Report& report) {
  std::size_t voters = 0;
  std::size_t connected = 0;
  bool leader = false;
  for (const top::Member& m : report.members) {
    if (m.role == "learner") continue;
    ++voters;
    if (m.status.state == "unreachable" || m.status.down) continue;
    ++connected;
    leader = leader || m.role == "leader";
  }
  // A follower that reaches the leader needs no connection to the others. The leader needs a
  // majority.
  const bool reporter_is_leader = std::ranges::any_of(report.members, [&](const top::Member& m) {
    return m.role == "leader" && m.name == report.reported_by;
  });
  if (leader && (!reporter_is_leader || 2 * connected > voters)) return {};
  if (2 * connected > voters)
    return "No leader: writes and linearizable reads fail until an election succeeds.\n";
  return "No quorum: " + report.reported_by + " reaches " + std::to_string(connected) + " of " +
         std::to_string(voters) +
         " voting members, so its writes and linearizable reads fail.\n"
         "Start or reconnect the others. If they are lost, see `walctl --help`.\n";
}

std::string member_name(const top::Member& member, const TopView& view) {
  const std::size_t name_bytes = view.columns > 0 && view.columns < 120 ? 22 : 40;
  return member.name.empty() ? member.id : top::shortened(member.name, name_bytes);
}

std::string member_state(const top::MemberStatus& status, bool has_quorum) {
  return has_quorum || status.state != "serving" ? top::state_text(status) : "no leader";
}

/// A state that is too long for its column follows the table, so that it displaces no figures.
std::string members_table(const top::Report& report, bool has_quorum, const TopView& view) {
  TextRows rows = {{"Member", "Role", "Software", "Database", "Lag", "Requests", "p99", "State"}};
  for (const top::Member& m : report.members) {
    const top::MemberStatus& s = m.status;
    rows.push_back({member_name(m, view), m.role, s.software.empty() ? "-" : top::software_text(s),
                    s.database_bytes ? binary_size_text(*s.database_bytes) : "-",
                    m.lag ? top::count_text(*m.lag) : "-",
                    s.requests_per_second ? top::rate_text(*s.requests_per_second) : "-",
                    s.p99_seconds.value_or(0) > 0 ? seconds_text(*s.p99_seconds) : "-",
                    s.down ? "down" : member_state(s, has_quorum)});
  }
  const std::size_t space =
      drop_columns(rows, {"Software", "Database", "Requests", "Lag", "p99"}, 30, view);
  std::string long_states;
  for (std::size_t i = 0; i < report.members.size(); ++i) {
    const top::MemberStatus& s = report.members[i].status;
    const std::string state = member_state(s, has_quorum) +
                              (s.faults.empty() ? "" : ": " + s.faults) +
                              (s.requests_per_second ? "" : " (its clients are not counted)");
    if (state.size() <= space) {
      rows[i + 1].back() = state;
    } else {
      long_states += peertool::wrapped(rows[i + 1].front() + ": " + state, 2, view.columns);
    }
  }
  return render_rows(std::move(rows), 0, view.format) + long_states;
}

/// The name is the last column, so that long and wide names do not shift the figures. Columns
/// without any figure are left out to make room for it.
template <class Entry>
std::string usage_table(const char* title, const std::vector<Entry>& entries,
                        const top::Usage& total, const TopView& view) {
  const std::vector<top::UsageRow> listed = top::usage_rows(entries, total, view.rows);
  const std::size_t shown = listed.size();
  std::vector<std::vector<top::UsageCell>> cells;
  for (const top::UsageRow& row : listed) cells.push_back(top::usage_cells(row.usage, total));
  if (cells.empty()) return {};
  TextRows rows(shown + 1);
  for (std::size_t column = 0; column < cells.front().size(); ++column) {
    if (std::ranges::all_of(cells, [&](const auto& row) { return row[column].text == "-"; }))
      continue;
    rows.front().emplace_back(cells.front()[column].title);
    for (std::size_t i = 0; i < shown; ++i) rows[i + 1].push_back(cells[i][column].text);
  }
  rows.front().emplace_back(title);
  for (std::size_t i = 0; i < shown; ++i) rows[i + 1].push_back(listed[i].name);
  const std::size_t name_bytes = drop_columns(
      rows, {"Leases", "Events", "Scanned", "Throttled", "Watches", "In", "Writes", "Time", "Out"},
      36, view);
  for (auto& row : rows) {
    if (row.back().size() > name_bytes) row.back() = top::shortened(row.back(), name_bytes - 1);
  }
  const std::size_t numeric_columns = rows.front().size() - 1;
  return "\n" + render_rows(std::move(rows), numeric_columns, view.format);
}

}  // namespace

std::string endpoint_warning(const top::Report& report, const std::string& address,
                             const EndpointIdentity& identity) {
  const std::string separate = "Separate cluster: " + address;
  const std::string consequence = ". It does not share its data with the members below.";
  if (identity.cluster != report.cluster)
    return separate + " belongs to cluster " + identity.cluster + consequence;
  const auto member = std::ranges::find(report.members, identity.member, &top::Member::id);
  // --force-new-cluster keeps the cluster ID.
  if (member == report.members.end())
    return separate + " has the same cluster ID, but is not a member" + consequence;
  if (member->status.state != "unreachable") return {};
  return "Split cluster: " + address + " responds, but " + report.reported_by +
         " cannot reach it. " +
         (identity.leader.empty()              ? "It has no leader."
          : identity.leader == identity.member ? "It is a leader."
                                               : "Its leader is " + identity.leader + ".");
}

std::string render_top(const top::Report& report, const TopView& view) {
  if (view.format == tool::Format::kJson) return top::to_json(report) + "\n";
  const top::Window& window = view.last_hour ? report.load.last_hour : report.load.last_minute;
  std::string out;
  const auto add_line = [&](const std::string& line) {
    out += peertool::wrapped(line, 2, view.columns);
  };
  add_line("Cluster " + report.cluster + " at " + top::time_text(report.time) +
           " UTC, as seen by " + report.reported_by);
  const std::string problem = quorum_problem(report);
  std::istringstream problem_lines(problem);
  for (std::string line; std::getline(problem_lines, line);) add_line(line);
  for (const std::string& warning : view.warnings) add_line(warning);
  const std::size_t noisy = std::min(report.noisy.size(), view.rows);
  for (std::size_t i = 0; i < noisy; ++i) add_line("Noisy client: " + report.noisy[i].summary);
  if (noisy < report.noisy.size())
    add_line("Other noisy clients: " + top::count_text(report.noisy.size() - noisy));
  if (report.noisy.empty() && problem.empty()) add_line("No client is noisy.");
  out += "\n" + members_table(report, problem.empty(), view) + "\n";
  add_line("Totals of the last " + std::to_string(std::llround(window.seconds)) +
           " seconds: " + top::plural(window.total.requests, "request", "requests") + ", " +
           top::count_text(window.total.failed) + " failed, " +
           binary_size_text(window.total.bytes_in) + " in, " +
           binary_size_text(window.total.bytes_out) + " out");
  if (view.usage_tables > 0) out += usage_table("Client", window.clients, window.total, view);
  if (view.usage_tables > 1) out += usage_table("Prefix", window.prefixes, window.total, view);
  return out;
}

std::string fit_to_screen(const top::Report& report, TopView view, std::size_t height) {
  for (bool compact = false;;) {
    std::string text = render_top(report, view);
    for (std::size_t at = 0; compact && (at = text.find("\n\n", at)) != std::string::npos;)
      text.erase(at, 1);
    if (peertool::line_count(text) < height || view.usage_tables == 0) return text;
    if (view.rows > 1) {
      --view.rows;
    } else if (!compact) {
      compact = true;
    } else if (view.format == tool::Format::kTable) {
      view.format = tool::Format::kText;
    } else {
      --view.usage_tables;
    }
  }
}

std::string repaint(const std::string& text, std::size_t height) {
  // The escape sequences clear each line before it is written, and finally turn wrapping on again
  // and clear the rest of the screen.
  std::string out = "\x1b[H\x1b[?7l";  // Moves to the top, and turns line wrapping off.
  std::istringstream lines(text);
  std::string line;
  for (std::size_t row = 1; row < height && std::getline(lines, line); ++row)
    out += "\x1b[2K" + line + "\n";
  return out + "\x1b[?7h\x1b[J";
}

}  // namespace truss::peerbench
