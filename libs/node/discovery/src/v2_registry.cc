#include "v2_registry.h"

#include <future>
#include <utility>

#include "truss/common/file_system.h"
#include "truss/common/percent_encode.h"
#include "truss/common/spelling.h"
#include "truss/json/json.h"

namespace truss::discovery {
namespace {

constexpr Duration kRequestTimeout = std::chrono::seconds(5);
constexpr int kMaxRedirects = 10;

net::HttpClientOptions client_options(const std::string& proxy) {
  net::HttpClientOptions options;
  PosixFileSystem files;
  options.tls = net::always(net::TlsContext::load(files, {}).value_or(nullptr));
  options.proxy = proxy;
  return options;
}

/// Percent-encodes `text` for use in a form body.
std::string escaped(const std::string& text) {
  return percent_encode(text, alphanumeric_or("-._"));
}

/// Returns the `node` object of a v2 API response.
Result<Json> node_of(const std::string& body) {
  if (Json node = Json::parse(body)["node"]; node.is_object()) return node;
  return fail(
      Code::kInternal,
      "discovery: the response is not from a v2 discovery service; check the --discovery URL");
}

/// Removes trailing slashes and `user:password@`. The credentials are never sent and must not
/// appear in log messages.
std::string service_url(std::string url) {
  const std::size_t scheme_end = url.find("://");
  const std::size_t host = scheme_end == std::string::npos ? 0 : scheme_end + 3;
  const std::size_t at = url.rfind('@', url.find('/', host));
  if (at != std::string::npos && at >= host) url.erase(host, at + 1 - host);
  while (url.ends_with('/')) url.pop_back();
  return url;
}

/// Resolves a Location header relative to the URL `from`. Fails if the header is empty or is not an
/// HTTP URL.
Result<std::string> redirected(const std::string& from, std::string_view location) {
  std::string to = tidy_url(location);
  if (to.starts_with("http://") || to.starts_with("https://")) return to;
  if (to.empty() || to.find(':') < to.find_first_of("/?")) {
    return fail(Code::kInvalidArgument, "discovery: the service redirects to " +
                                            truss::quoted(location) +
                                            ", which is not an HTTP or HTTPS URL");
  }
  const std::size_t host = from.find("://") + 3;
  if (to.starts_with("//")) return from.substr(0, host) + to.substr(2);
  std::string base = from.substr(0, from.find('?'));
  if (base.find('/', host) == std::string::npos) base += '/';
  if (to.starts_with('?')) return base + to;
  return base.substr(0, to.starts_with('/') ? base.find('/', host) : base.rfind('/') + 1) + to;
}

}  // namespace

V2Registry::V2Registry(std::string url, const std::string& proxy, Clock& clock)
    : url_(service_url(std::move(url))),
      thread_("discovery", clock),
      client_(thread_, clock, client_options(proxy)) {}

Result<net::HttpResponse> V2Registry::fetch(net::HttpCall call) {
  for (int redirects = 0; redirects <= kMaxRedirects; ++redirects) {
    auto response = fetch_once(call);
    if (!response || response->status < 301 || response->status > 308) return response;
    TRUSS_ASSIGN(call.url, redirected(call.url, response->header("location")));
  }
  return fail(Code::kUnavailable, "discovery: too many redirects; the last one was to " + call.url);
}

Result<net::HttpResponse> V2Registry::fetch_once(net::HttpCall call) {
  call.times.connect = call.times.whole = kRequestTimeout;
  std::promise<Result<net::HttpResponse>> done;
  client_.fetch(std::move(call),
                [&](Result<net::HttpResponse> response) { done.set_value(std::move(response)); });
  return done.get_future().get();
}

Result<std::optional<std::string>> V2Registry::size() {
  TRUSS_ASSIGN(const auto response, fetch({.url = url_ + "/_config/size"}));
  if (response.status == 404) return std::nullopt;
  TRUSS_ASSIGN(const auto node, node_of(response.body));
  return node["value"].text().value_or("");
}

Result<std::vector<Registry::Entry>> V2Registry::entries() {
  TRUSS_ASSIGN(const auto response, fetch({.url = url_}));
  TRUSS_ASSIGN(const auto node, node_of(response.body));
  std::vector<Entry> out;
  for (const Json& one : node["nodes"].items()) {
    const std::string key = one["key"].text().value_or("");
    std::string urls = one["value"].text().value_or("");
    // A registration has the form `name=url`, so any other key is skipped.
    if (urls.find('=') == std::string::npos) continue;
    out.push_back(
        {key.substr(key.rfind('/') + 1), std::move(urls), one["createdIndex"].int64().value_or(0)});
  }
  return out;
}

Result<> V2Registry::register_member(const std::string& id, const std::string& urls) {
  TRUSS_ASSIGN(const auto response,
               fetch({.method = "PUT",
                      .url = url_ + "/" + id + "?prevExist=false",
                      .headers = {{"Content-Type", "application/x-www-form-urlencoded"}},
                      .body = "value=" + escaped(urls)}));
  if (response.status == 200 || response.status == 201) return {};
  // The key already exists. The ID is derived from this member's URLs, so an earlier attempt
  // created the key and its response was lost.
  if (response.status == 412) return {};
  return fail(Code::kUnavailable, "discovery: registration failed with HTTP status " +
                                      std::to_string(response.status) + ": " + response.body);
}

}  // namespace truss::discovery
