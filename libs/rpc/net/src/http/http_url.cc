#include "http/http_url.h"

#include <algorithm>

#include "truss/common/url.h"

namespace truss::net {
namespace {

/// Whether `text` is visible ASCII. Other characters would end the request line or need escapes.
bool is_visible(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c < '\x7f'; });
}

}  // namespace

Result<HttpUrl> parse_http_url(std::string_view text) {
  const auto bad = [&](const char* why) {
    return fail(Code::kInvalidArgument, std::string("URL ") + why);
  };
  HttpUrl url;
  const UrlParts parts = split_url(text);
  url.tls = parts.scheme == "https";
  if (!parts.is_http() && parts.scheme != "unix") {
    return bad("must start with http://, https:// or unix://");
  }
  if (!is_visible(parts.rest)) return bad("has characters that must be escaped");
  url.authority = parts.authority;
  if (url.authority.find('@') != std::string::npos)
    return bad("must not contain a user name or password");
  if (parts.is_unix()) {
    if (url.authority.empty())
      return bad("must name a socket before the path, as in unix://name:1");
    url.host = "unix:" + url.authority;
  } else {
    const HostPort address = parts.host_port();
    url.host = address.host;
    url.port = address.port.value_or(url.tls ? "443" : "80");
    if (url.host.empty() || url.host.starts_with('[') || address.ambiguous ||
        parse_port(url.port).value_or(0) == 0) {
      return bad("has no valid host and port");
    }
  }
  url.target = parts.path.substr(0, parts.path.find('#'));
  if (!url.target.starts_with('/')) url.target.insert(0, "/");
  return url;
}

}  // namespace truss::net
