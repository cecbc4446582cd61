// Renders the sections of the status page that cover all members: the member table, the charts of
// traffic and latency, the top clients and prefixes, and the recent events.

#include "cluster_sections.h"

#include <algorithm>

#include "charts.h"
#include "members.h"
#include "units.h"

namespace truss::ui {
namespace {

constexpr std::size_t kLabelBytes = 60;
constexpr std::size_t kRowsOfMinute = 10;
constexpr std::size_t kRowsOfHour = 5;

/// Returns `text`, or a dash if it is empty.
Html or_dash(const std::string& text) {
  return text.empty() ? Html() << "<span class=soft>–</span>" : Html().text(text);
}

// --- Members -----------------------------------------------------------------------------------

Html name_cell(const Member& m) {
  Html out;
  out << "<td><b>";
  out.link(m.page, Html().text(m.name.empty() ? "never started" : shortened(m.name, kLabelBytes)))
      << "</b>";
  if (m.self) out << " <span class=soft>this member</span>";
  out << "<br><span class=\"soft detail\">";
  out.text(m.id);
  for (const std::string& url : m.clients) {
    out << " · ";
    out.text(shortened(url, kLabelBytes));
  }
  return out << "</span>";
}

Html role(const Member& m) {
  if (!m.connected)
    return Html() << (m.learner ? Markup("learner<br>") : Markup("")) << "<b>▲ unreachable</b>";
  if (m.leader) return Html() << "<b>leader</b>";
  return Html() << (m.learner ? Markup("learner") : Markup("follower"));
}

Html state(const top::MemberStatus& status) {
  const Html text = or_dash(top::state_text(status));
  const bool healthy = status.state == "serving" || status.state == "running";
  return healthy ? text : Html() << "<b>" << text << "</b>";
}

std::string lag_text(const Member& m) {
  if (!m.lag) return {};
  return *m.lag == 0 ? "none" : plural(*m.lag, "entry", "entries");
}

std::string quota_text(const Member& m) {
  const std::uint64_t quota = m.status.quota_bytes.value_or(0);
  if (const auto use = quota_use(m)) return quota_use_text(*use) + " of " + binary_size_text(quota);
  return m.status.quota_bytes == 0 ? "no quota" : "unknown";
}

Html member_row(const Overview& now, const Member& m) {
  const top::MemberStatus& s = m.status;
  const std::optional<double> probe = local_round_trip(now, m);
  Html out;
  out << "<tr";
  out.key(m.id) << ">" << name_cell(m) << "<td class=role>" << role(m) << "<td>" << state(s);
  out << "<td>" << or_dash(top::software_text(s));
  out << "<td class=num data-name=Database>"
      << or_dash(s.database_bytes ? binary_size_text(*s.database_bytes) : "");
  out << "<td class=num data-name=\"Quota used\">" << or_dash(quota_text(m));
  out << "<td class=num data-name=Requests>"
      << or_dash(s.requests_per_second ? rate_text(*s.requests_per_second) : "");
  out << "<td class=num data-name=Lag>" << or_dash(lag_text(m));
  return out << "<td class=num data-name=\"Round trip\">"
             << or_dash(probe ? seconds_text(*probe) : "") << "</tr>";
}

// --- Traffic -----------------------------------------------------------------------------------

/// Draws one figure of each minute, with a caption that gives the chart's scale.
Html minutes_chart(const top::Load& load, double top::Minute::*figure,
                   std::string (*format)(double)) {
  std::vector<double> values;
  for (const top::Minute& minute : load.minutes) values.push_back(minute.*figure);
  if (values.empty()) return {};
  const double peak = std::ranges::max(values);
  const std::size_t minutes = std::min<std::size_t>(values.size(), 60);
  if (values.size() == 1) values = {peak, peak};  // A line needs two points.
  Html out;
  out << line_chart(values) << "<p class=soft>";
  return out.text((minutes == 1 ? "Last minute" : "Last " + count_text(minutes) + " minutes") +
                  ", peak " + format(peak))
         << "</p>";
}

std::string byte_rate_text(double a_second) {
  return binary_size_text(static_cast<std::uint64_t>(a_second)) + "/s";
}

std::string latency_text(double seconds) { return seconds > 0 ? seconds_text(seconds) : "–"; }

// --- Usage -------------------------------------------------------------------------------------

template <class Entry>
Html period_rows(Markup period, const std::vector<Entry>& entries, const top::Usage& total,
                 std::size_t most) {
  Html out;
  out << period;
  for (const top::UsageCell& cell : top::usage_cells({}, {})) {
    out << "<th class=num>";
    out.text(cell.title);
  }
  out << "</tr>";
  const std::vector<top::UsageRow> rows = top::usage_rows(entries, total, most);
  if (rows.empty()) out << "<tr><td class=soft colspan=12>No requests</tr>";
  for (const top::UsageRow& row : rows) {
    out << "<tr";
    out.key(std::string(period.view()) + row.name) << "><td>";
    out.text(row.name, 300);
    for (const top::UsageCell& cell : top::usage_cells(row.usage, total)) {
      out << "<td class=num>";
      out.text(cell.text);
    }
    out << "</tr>";
  }
  return out;
}

template <class Entry>
Html usage_table(const top::Load& load, std::vector<Entry> top::Window::*entries) {
  return Html() << "<div class=scroll><table class=usage>"
                << period_rows("<tr><th>Last minute", load.last_minute.*entries,
                               load.last_minute.total, kRowsOfMinute)
                << period_rows("<tr class=period><th>Last hour", load.last_hour.*entries,
                               load.last_hour.total, kRowsOfHour)
                << "</table></div>";
}

/// Names the members whose clients are missing from the figures.
Html coverage(const Overview& now) {
  std::string missing;
  for (const Member& m : now.members) {
    if (m.status.requests_per_second || m.name.empty()) continue;
    missing += (missing.empty() ? "" : ", ") + shortened(m.name, kLabelBytes);
  }
  if (missing.empty()) return {};
  Html out;
  out << "<p class=soft>These members do not report their clients: ";
  return out.text(missing) << ".</p>";
}

}  // namespace

Html members_section(const Overview& now) {
  Html out;
  out << "<section class=wide><h2>Members</h2><div class=scroll><table class=members><tr><th>Name"
         "<th>Role<th>State<th>Software<th class=num>Database<th class=num>Quota used<th "
         "class=num>Requests"
         "<th class=num>Raft lag<th class=num>Round trip</tr>";
  for (const Member& m : now.members) out << member_row(now, m);
  return out << "</table></div></section>";
}

Html traffic_sections(const Overview& now) {
  const top::Window& hour = now.load.last_hour;
  Html out;
  out << "<section><h2>Traffic</h2><span class=big>";
  out.text(rate_text(now.traffic.requests))
      << "</span> requests" << minutes_chart(now.load, &top::Minute::requests_per_second, rate_text)
      << "<dl>";
  out << pair("Received from clients", byte_rate_text(now.traffic.bytes_in));
  out << pair("Sent to clients", byte_rate_text(now.traffic.bytes_out));
  out << "</dl></section><section><h2>Request latency</h2><span class=big>";
  out.text(latency_text(top::recent_p99(now.load.minutes)))
      << "</span> p99 on the slowest member"
      << minutes_chart(now.load, &top::Minute::p99_seconds, latency_text) << "<dl>";
  out << pair("Failed requests, last hour", count_text(hour.total.failed));
  out << pair("Time throttled, last hour",
              latency_text(static_cast<double>(hour.total.throttled_us) / 1e6));
  return out << "</dl></section>";
}

Html usage_sections(const Overview& now) {
  Html out;
  out << "<section class=wide><h2>Top clients</h2>";
  if (now.names_hidden) {
    out << "<p class=soft>";
    return out.text(kHowToSeeNames) << "</p></section>";
  }
  return out << usage_table(now.load, &top::Window::clients) << coverage(now)
             << "</section><section class=wide><h2>Top prefixes</h2>"
             << usage_table(now.load, &top::Window::prefixes)
             << "<p class=soft>Prefixes that are too light for a row of their own are added up "
                "under their first directory. No request is counted in two rows.</p></section>";
}

Html events_section(const Overview& now) {
  Html out;
  out << "<section class=wide><h2>Recent events</h2><div class=events><table>";
  for (const top::Event& event : now.events) {
    out << "<tr";
    out.key(std::to_string(event.time) + event.text) << "><td class=soft>";
    out.text(top::time_text(event.time)) << "<td>";
    out.text(event.text, 400) << "</tr>";
  }
  return out << "</table></div></section>";
}

}  // namespace truss::ui
