#include "addresses.h"

#include <algorithm>
#include <vector>

#include "truss/common/url.h"

namespace truss::ui {
namespace {

std::string shell_word(std::string_view text) {
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.,:/";
  if (!text.empty() && text.find_first_not_of(kPlain) == std::string_view::npos)
    return std::string(text);
  std::string out = "'";
  for (const char c : text) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return out + "'";
}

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

bool serves_clients_on(const Member& m, std::string_view host) {
  return !host.empty() &&
         std::any_of(m.clients.begin(), m.clients.end(),
                     [host](const std::string& url) { return web_host(url) == host; });
}

std::string page_of(const Member& other, const Member& self, std::string_view visited,
                    bool on_client_urls) {
  const std::string_view here = web_host(visited);
  const bool by_client_url =
      std::find(self.clients.begin(), self.clients.end(), visited) != self.clients.end();
  for (const std::string& url : other.clients) {
    const std::string_view there = web_host(url);
    if (there.empty()) continue;
    // A member on another machine probably serves its page on the same port, unless the visitor
    // came through a tunnel.
    if (!by_client_url && serves_clients_on(self, here) && !serves_clients_on(self, there)) {
      return std::string(visited).replace(visited.find('/') + 2, here.size(), there) + "/ui";
    }
    if (on_client_urls) return url + "/ui";
  }
  return {};
}

}  // namespace

std::string etcdctl(const Overview& now, std::string_view words) {
  const auto serves = [](const Member& m) { return m.connected && !m.learner; };
  return "etcdctl --endpoints " + url_list(now, &Member::clients, serves) + " " +
         std::string(words);
}

std::string status_command(const Overview& now) {
  return "etcdctl --endpoints " +
         url_list(now, &Member::clients, [](const Member&) { return true; }) +
         " endpoint status -w table";
}

std::string disk_doctor(const Overview& now) {
  return "peerbench doctor --data-dir " + shell_word(now.log_dir);
}

std::string network_doctor(const Overview& now) {
  return "peerbench doctor --peers " +
         url_list(now, &Member::peers, [](const Member& m) { return !m.self; });
}

void link_members(Overview& now, std::string_view visited, bool on_client_urls) {
  const auto self =
      std::find_if(now.members.begin(), now.members.end(), [](const Member& m) { return m.self; });
  if (self == now.members.end()) return;
  for (Member& m : now.members) {
    if (!m.self) m.page = page_of(m, *self, visited, on_client_urls);
  }
}

}  // namespace truss::ui
