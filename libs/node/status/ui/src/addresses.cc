#include "addresses.h"

#include <algorithm>
#include <vector>

#include "members.h"
#include "truss/common/url.h"
#include "truss/common/visible_text.h"

namespace truss::ui {
namespace {

/// Returns the first URL of each member that passes the filter, comma-separated, as one shell word.
std::string url_list(const Overview& now, std::vector<std::string> Member::*urls,
                     bool (*selected)(const Member&)) {
  std::string out;
  for (const Member& m : now.members) {
    if (selected(m) && !(m.*urls).empty()) out += (out.empty() ? "" : ",") + (m.*urls).front();
  }
  return out.empty() ? "URL" : shell_word(out);
}

/// Returns a view of the host in an http or https URL. The view is empty for other URLs.
std::string_view web_host(std::string_view url) {
  const UrlParts parts = split_url(url);
  if (!parts.is_http()) return {};
  const auto port = parts.host_port().port;  // An IPv6 address keeps its brackets.
  return parts.authority.substr(0, parts.authority.size() - (port ? port->size() + 1 : 0));
}

bool is_loopback(std::string_view host) {
  return host == "localhost" || host == "[::1]" || host.starts_with("127.");
}

/// Returns the URL at which a visitor reaches a listener of `member`, or an empty string if the
/// listener is on the loopback interface of another machine. A wildcard host is replaced with the
/// host of the member's client URL or peer URL.
std::string reachable_url(const Member& member, std::string url) {
  if (!split_url(url).is_http() || member.peers.empty()) return {};
  const std::string_view machine = web_host(member.peers.front());
  const std::string_view host = web_host(url);
  if (is_loopback(host) && !is_loopback(machine)) return {};
  if (!host.empty() && host != "0.0.0.0" && host != "[::]") return url;
  // Clients may be on a network that the peers do not use.
  const std::string_view for_clients = member.clients.empty() ? "" : web_host(member.clients[0]);
  const std::string_view name =
      for_clients.empty() || is_loopback(for_clients) ? machine : for_clients;
  return name.empty() ? "" : url.replace(url.find('/') + 2, host.size(), name);
}

/// Returns the URL of the member's status page, or an empty string if none is reachable. It prefers
/// the kind of listener that the visitor uses, which is a client URL if `on_client_url` is set.
std::string page_of(const Member& member, bool on_client_url) {
  std::vector<std::string> urls = member.metrics_pages;
  urls.insert(on_client_url ? urls.begin() : urls.end(), member.client_pages.begin(),
              member.client_pages.end());
  for (const std::string& url : urls) {
    if (const std::string found = reachable_url(member, url); !found.empty()) return found + "/ui";
  }
  return {};
}

}  // namespace

std::string etcdctl(const Overview& now, std::string_view words) {
  const auto serves = [](const Member& m) { return responds(m) && !m.learner; };
  return "etcdctl --endpoints " + url_list(now, &Member::clients, serves) + " " +
         std::string(words);
}

std::string status_command(const Overview& now) {
  return "etcdctl --endpoints " +
         url_list(now, &Member::clients, [](const Member&) { return true; }) +
         " endpoint status -w table";
}

std::string compact_command(const Overview& now) {
  // A linearizable read of any key returns a revision that includes all completed deletions.
  const std::string revision = etcdctl(now, R"(get / -w fields | awk '/^"Revision"/ {print $3}')");
  // etcdctl fails if that revision is already compacted. The filter hides only that error.
  const std::string filter =
      "awk '/compacted revision/ {ok = 1} /has been compacted/ {ok = 1; next} {print} END {exit "
      "!ok}'";
  return etcdctl(
      now, "compaction --physical --command-timeout 10m \"$(" + revision + ")\" 2>&1 | " + filter);
}

std::string defrag_command(const Overview& now) {
  return etcdctl(now, "defrag --command-timeout 10m");
}

std::string move_leader_command(const Overview& now, const Member& successor) {
  return "etcdctl --endpoints " +
         url_list(now, &Member::clients, [](const Member& m) { return m.leader; }) +
         " move-leader " + successor.id;
}

std::string sizes_command(const Overview& now) { return "boltctl top " + shell_word(now.data_dir); }

std::string top_command(const Overview& now) {
  return "peerbench top --endpoints " + url_list(now, &Member::clients, responds);
}

std::string disk_doctor(const Overview& now) {
  return "peerbench doctor --data-dir " + shell_word(now.log_dir);
}

std::string network_doctor(const Overview& now) {
  return "peerbench doctor --peers " +
         url_list(now, &Member::peers, [](const Member& m) { return !m.self; });
}

void link_members(Overview& now, bool on_client_url) {
  for (Member& m : now.members) {
    if (!m.self) m.page = page_of(m, on_client_url);
  }
}

}  // namespace truss::ui
