#include "v2_registry.h"

#include <rapidjson/document.h>

#include <cctype>
#include <future>
#include <utility>

#include "truss/common/file_system.h"
#include "truss/common/spelling.h"

namespace truss::discovery {
namespace {

constexpr Duration kPatience = std::chrono::seconds(5);
constexpr int kMostRedirects = 10;

net::HttpClientOptions client_options(const std::string& proxy) {
  net::HttpClientOptions options;
  PosixFileSystem files;
  options.tls = net::always(net::TlsContext::load(files, {}).value_or(nullptr));
  options.proxy = proxy;
  return options;
}

/// Everything but what needs no escape in a form.
std::string escaped(const std::string& text) {
  constexpr char kDigits[] = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (std::isalnum(byte) != 0 || c == '-' || c == '.' || c == '_') {
      out += c;
    } else {
      out += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return out;
}

std::string text_at(const rapidjson::Value& object, const char* name) {
  const auto found = object.FindMember(name);
  if (found == object.MemberEnd() || !found->value.IsString()) return {};
  return {found->value.GetString(), found->value.GetStringLength()};
}

/// The `node` of an answer.
Result<rapidjson::Document> node_of(const std::string& body) {
  rapidjson::Document answer;
  answer.Parse<rapidjson::kParseIterativeFlag>(body.data(), body.size());
  if (!answer.HasParseError() && answer.IsObject() && answer.HasMember("node") &&
      answer["node"].IsObject()) {
    rapidjson::Document node;
    node.CopyFrom(answer["node"], node.GetAllocator());
    return node;
  }
  return fail(Code::kInternal, "discovery: what answers is no discovery service");
}

/// Without last slashes, and without `user:password@`, which isn't sent and must stay out of the
/// log.
std::string service_url(std::string url) {
  const std::size_t scheme_end = url.find("://");
  const std::size_t host = scheme_end == std::string::npos ? 0 : scheme_end + 3;
  const std::size_t at = url.rfind('@', url.find('/', host));
  if (at != std::string::npos && at >= host) url.erase(host, at + 1 - host);
  while (url.ends_with('/')) url.pop_back();
  return url;
}

/// Where a Location field leads from the URL `from`. Errors: it is empty, or not of HTTP.
Result<std::string> redirected(const std::string& from, std::string_view location) {
  std::string to = tidy_url(location);
  if (to.starts_with("http://") || to.starts_with("https://")) return to;
  if (to.empty() || to.find(':') < to.find_first_of("/?")) {
    return fail(Code::kInvalidArgument, "discovery: the service redirects to " +
                                            truss::quoted(location) + ", which is no HTTP URL");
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
  for (int redirects = 0; redirects <= kMostRedirects; ++redirects) {
    auto answer = fetch_once(call);
    if (!answer || answer->status < 301 || answer->status > 308) return answer;
    TRUSS_ASSIGN(call.url, redirected(call.url, answer->header("location")));
  }
  return fail(Code::kUnavailable, "discovery: too many redirects, the last to " + call.url);
}

Result<net::HttpResponse> V2Registry::fetch_once(net::HttpCall call) {
  call.times.whole = kPatience;
  std::promise<Result<net::HttpResponse>> done;
  client_.fetch(std::move(call),
                [&](Result<net::HttpResponse> answer) { done.set_value(std::move(answer)); });
  return done.get_future().get();
}

Result<std::optional<std::string>> V2Registry::size() {
  TRUSS_ASSIGN(const auto answer, fetch({.url = url_ + "/_config/size"}));
  if (answer.status == 404) return std::nullopt;
  TRUSS_ASSIGN(const auto node, node_of(answer.body));
  return text_at(node, "value");
}

Result<std::vector<Registry::Entry>> V2Registry::entries() {
  TRUSS_ASSIGN(const auto answer, fetch({.url = url_}));
  TRUSS_ASSIGN(const auto node, node_of(answer.body));
  std::vector<Entry> out;
  const auto nodes = node.FindMember("nodes");
  if (nodes == node.MemberEnd() || !nodes->value.IsArray()) return out;
  for (const auto& one : nodes->value.GetArray()) {
    if (!one.IsObject()) continue;
    const std::string key = text_at(one, "key");
    const auto created = one.FindMember("createdIndex");
    const bool has_index = created != one.MemberEnd() && created->value.IsInt64();
    std::string urls = text_at(one, "value");
    if (urls.find('=') == std::string::npos) continue;
    out.push_back({key.substr(key.rfind('/') + 1), std::move(urls),
                   has_index ? created->value.GetInt64() : 0});
  }
  return out;
}

Result<> V2Registry::enter(const std::string& id, const std::string& urls) {
  TRUSS_ASSIGN(const auto answer,
               fetch({.method = "PUT",
                      .url = url_ + "/" + id + "?prevExist=false",
                      .headers = {{"Content-Type", "application/x-www-form-urlencoded"}},
                      .body = "value=" + escaped(urls)}));
  if (answer.status == 200 || answer.status == 201) return {};
  // The key exists. The id is made of our own URLs, so we made it, and the answer was lost.
  if (answer.status == 412) return {};
  return fail(Code::kUnavailable, "discovery: registration answered by status " +
                                      std::to_string(answer.status) + ": " + answer.body);
}

}  // namespace truss::discovery
