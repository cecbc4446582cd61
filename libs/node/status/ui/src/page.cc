// Renders the status page. page(), at the end of this file, shows the order of the sections: the
// findings, the cluster (cluster_sections.h), and then this member's writes, latency, space and
// clients.

#include <algorithm>
#include <optional>

#include "addresses.h"
#include "charts.h"
#include "cluster_sections.h"
#include "html.h"
#include "members.h"
#include "script.h"
#include "style.h"
#include "truss/common/log_text.h"
#include "truss/common/version.h"
#include "truss/ui/overview.h"
#include "units.h"

namespace truss::ui {
namespace {

constexpr std::size_t kShownBytes = 60;
constexpr std::size_t kLongestCommand = 4000;

template <class Value>
std::vector<double> series(const Overview& now, Value value) {
  std::vector<double> out;
  for (const ChartPoint& point : now.points) out.push_back(static_cast<double>(value(point)));
  return out;
}

/// Describes the period that the line charts and the counts of events cover.
std::string chart_period(const Overview& now) {
  const auto all = now.point_interval * static_cast<std::int64_t>(now.points.size());
  const auto minutes = std::chrono::duration_cast<std::chrono::minutes>(all).count();
  if (minutes < 1) return "since startup";
  return minutes == 1 ? "last minute" : "last " + std::to_string(minutes) + " minutes";
}

Html event_count(Markup name, std::uint64_t count, const Overview& now) {
  return pair(name, count_text(count) + " (" + chart_period(now) + ")");
}

std::string p99_text(const Latency& latency) {
  if (latency.count == 0) return "–";
  return (latency.p99_is_lower_bound ? "at least " : "") + seconds_text(latency.p99);
}

// --- Findings ----------------------------------------------------------------------------------

Html finding(const Finding& f) {
  Html out;
  out << "<div";
  out.key(f.advice);  // Unlike the other texts, the advice has no figures that change.
  switch (f.severity) {
    case Finding::Severity::kStopped:
      out << " class=\"find stop\"><h3><span class=sign aria-label=\"Outage:\">✖</span>";
      break;
    case Finding::Severity::kDanger:
      out << " class=\"find danger\"><h3><span class=sign aria-label=\"Danger:\">▲</span>";
      break;
    case Finding::Severity::kNotice:
      out << " class=find><h3><span class=sign aria-label=\"Notice:\">●</span>";
      break;
  }
  out.text(f.what, 400) << "</h3><p>";
  out.text(f.why, 400) << "</p><p>";
  out.text(f.advice, 2000) << "</p>";
  for (const std::string& command : f.commands) {
    out << "<code>";
    out.text(command, kLongestCommand) << "</code>";
  }
  return out << "</div>";
}

Html all_findings(const Overview& now) {
  Html out;
  const auto found = findings(now);
  if (found.empty())
    out << "<div class=\"find fine\"><span class=sign>✓</span>No problems found</div>";
  for (const Finding& f : found) out << finding(f);
  std::string unknown;
  for (const std::string& phrase : unknowns(now)) unknown += (unknown.empty() ? "" : "; ") + phrase;
  if (unknown.empty()) return out;
  out << "<p class=unknown><b>Unknown:</b> ";
  return out.text(unknown, 600) << ".</p>";
}

// --- Load and latency --------------------------------------------------------------------------

/// Renders the section with the rates of writes and reads.
Html load(const Overview& now) {
  Html out;
  const auto last_rate = [&](double ChartPoint::*rate) {
    return now.points.empty() ? "–" : rate_text(now.points.back().*rate);
  };
  out << "<section><h2>Writes</h2><span class=big>";
  out.text(last_rate(&ChartPoint::writes)) << "</span> writes <span class=soft>(chart: ";
  out.text(chart_period(now)) << ")</span>" << line_chart(series(now, [](const ChartPoint& m) {
    return m.writes;
  }));
  out << "<dl>" << pair("Reads on this member", last_rate(&ChartPoint::reads));
  return out << event_count("Slow applies", now.slow_applies, now) << "</dl></section>";
}

/// Returns the latest round-trip time, in seconds, to the peer whose response completes a quorum.
/// Returns nullopt if there are no peers or too few are connected.
std::optional<double> quorum_round_trip(const Overview& now) {
  std::vector<double> round_trips;
  for (const Member& m : now.members) {
    const std::optional<double> probe = local_round_trip(now, m);
    if (probe && !m.learner) round_trips.push_back(*probe);
  }
  std::sort(round_trips.begin(), round_trips.end());
  const std::size_t needed = quorum_size(now) - 1;  // in addition to this member
  if (needed == 0 || round_trips.size() < needed) return std::nullopt;
  return round_trips[needed - 1];
}

/// Draws the disk and network shares of the write latency as a bar with a legend.
Html latency_bar(double disk, std::optional<double> network) {
  const double all = std::max(disk + network.value_or(0), 1e-9);
  Html out;
  out << bar({{disk / all, 0}, {network.value_or(0) / all, 2}})
      << "<div class=legend><span><svg class=key><rect class=s0 width=12 height=12 /></svg>WAL "
         "fsync ";
  out.text(seconds_text(disk)) << "</span>";
  if (network) {
    out << "<span><svg class=key><rect class=s2 width=12 height=12 /></svg>round trip to a quorum ";
    out.text(seconds_text(*network)) << "</span>";
  }
  return out << "</div>";
}

Html latency(const Overview& now) {
  const double disk = now.log_sync.p50;
  const std::optional<double> network = quorum_round_trip(now);
  Html out;
  out << "<section><h2>Write latency (estimated median)</h2><span class=big>";
  if (now.log_sync.count == 0) {
    out << "no recent writes</span>";
  } else if (!network && std::ranges::count(now.members, false, &Member::learner) > 1) {
    out << "unknown</span> without the round trip to a quorum";
  } else {
    out.text(seconds_text(disk + network.value_or(0))) << "</span>";
    out << (!network           ? Markup(" spent on the disk")
            : disk >= *network ? Markup(" mostly spent on the disk")
                               : Markup(" mostly spent on the network"));
    out << latency_bar(disk, network);
  }
  out << "<dl>" << pair("WAL fsync, p99", p99_text(now.log_sync));
  out << pair("Database commit, p99 (does not delay writes)", p99_text(now.commit));
  return out << event_count("Late heartbeats", now.late_heartbeats, now) << "</dl></section>";
}

// --- Space -------------------------------------------------------------------------------------

Html legend(Markup key, Markup name, std::uint64_t bytes) {
  Html out;
  out << "<span><svg class=key>" << key << "</svg>" << name << " ";
  return out.text(binary_size_text(bytes)) << "</span>";
}

Html space(const Overview& now) {
  const Space& s = now.space;
  const std::uint64_t free = s.file_bytes - std::min(s.used_bytes, s.file_bytes);
  const auto full_bar_bytes =
      static_cast<double>(std::max({s.quota_bytes, s.file_bytes, std::uint64_t{1}}));
  const auto share = [&](std::uint64_t bytes) {
    return static_cast<double>(bytes) / full_bar_bytes;
  };
  Html out;
  out << "<section class=wide><h2>Database size</h2><span class=big>";
  out.text(binary_size_text(s.file_bytes)) << "</span> <span class=soft>";
  out.text(s.quota_bytes == 0 ? "(no quota)" : "of " + binary_size_text(s.quota_bytes) + " quota")
      << "</span>";
  out << bar({{share(s.used_bytes), 0}, {share(free), 1}}) << "<div class=legend>"
      << legend("<rect class=s0 width=12 height=12 />", "pages in use", s.used_bytes)
      << legend("<rect class=s1 width=12 height=12 />", "free pages", free) << "</div><dl>";
  out << pair("Keys", count_text(s.keys));
  out << pair(
      "Revisions since the last compaction",
      count_text(static_cast<std::uint64_t>(s.revision - std::max<std::int64_t>(s.compacted, 0))));
  out << "</dl><p class=soft>These figures are exact. To measure the current keys and the old "
         "revisions of each prefix, run on this member's machine:</p><code>";
  return out.text(sizes_command(now), kLongestCommand) << "</code></section>";
}

// --- Clients -----------------------------------------------------------------------------------

Html clients(const Overview& now) {
  Html out;
  out << "<section><h2>Watches</h2><span class=big>";
  out.text(count_text(now.watches)) << "</span> on ";
  out.text(plural(now.watch_streams, "stream", "streams"));
  out << "<dl>" << pair("Watches falling behind", count_text(now.slow_watches));
  out << pair("Events waiting to be sent", count_text(now.pending_events)) << "</dl></section>";
  out << "<section><h2>Leases</h2><span class=big>";
  out.text(count_text(now.leases)) << "</span>";
  return out << "<dl>" << event_count("Expired", now.leases_expired, now) << "</dl></section>";
}

/// Renders everything before the part that a refresh replaces. The script fills in the banner.
Html head(const Overview& now) {
  Html out;
  out << "<!doctype html><html lang=en><head><meta charset=utf-8>"
         "<meta name=viewport content=\"width=device-width,initial-scale=1\">";
  return out.title(shortened(now.self, kShownBytes) + " · Truss")
         << kStyle
         << "</head><body><div id=old><b role=alert>Out of date:</b> <b>this is the state of <span "
            "id=age></span> ago.</b> <span id=cause></span></div><noscript><p><b>Without "
            "JavaScript, this page "
            "does not refresh.</b></p></noscript>";
}

Html heading(const Overview& now) {
  const auto self =
      std::find_if(now.members.begin(), now.members.end(), [](const Member& m) { return m.self; });
  const bool leads = self != now.members.end() && self->leader;
  Html out;
  out << "<header><h1>";
  out.text(shortened(now.self, kShownBytes)) << "</h1><span>";
  if (now.members.size() == 1) {
    out << "single-member cluster";
  } else {
    out << (leads ? Markup("leader of ") : Markup("one of "));
    out.text(plural(now.members.size(), "member", "members"));
  }
  out << "</span><span class=soft>";
  out.text("Truss " + std::string(release_version()) + " · raft term " + count_text(now.term) +
           " · " + now.time + " UTC");
  return out << "</span></header>";
}

}  // namespace

std::string page(const Overview& now) {
  Html out;
  out << head(now) << "<div id=state>" << heading(now) << "<main>" << all_findings(now)
      << members_section(now) << traffic_sections(now) << usage_sections(now) << events_section(now)
      << "<h2 class=part>This member</h2>" << load(now) << latency(now) << space(now)
      << clients(now) << "</main><footer class=soft>";
  out.text("Compatible with etcd " + now.release + " · cluster " + now.cluster +
           " · percentiles are estimated from histograms · times are in UTC; the page refreshes "
           "every 10 seconds");
  return (out << "</footer></div><script>" << kScript << "</script></body></html>\n").take();
}

}  // namespace truss::ui
