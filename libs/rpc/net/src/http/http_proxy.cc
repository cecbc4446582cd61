#include "http/http_proxy.h"

#include "truss/common/base64.h"
#include "truss/common/text.h"

namespace truss::net {

Result<HttpProxy> parse_http_proxy(std::string_view text) {
  constexpr std::string_view kScheme = "http://";
  const std::string_view rest = text.starts_with(kScheme) ? text.substr(kScheme.size()) : text;
  const std::size_t at = rest.substr(0, rest.find('/')).rfind('@');
  const bool has_user = at != std::string_view::npos;
  auto url = parse_http_url(std::string(rest.find("://") == std::string_view::npos ? kScheme : "") +
                            std::string(has_user ? rest.substr(at + 1) : rest));
  if (!url || url->tls) {
    return fail(Code::kInvalidArgument,
                "invalid proxy address: " +
                    (url ? "HTTPS proxies are not supported; use an http:// proxy URL"
                         : url.error().message));
  }
  HttpProxy proxy{std::move(url->host), std::move(url->port), {}};
  if (has_user) proxy.authorization = "Basic " + base64_encode(percent_decode(rest.substr(0, at)));
  return proxy;
}

std::string connect_request(const HttpProxy& proxy, const HttpUrl& url) {
  const std::string host =
      url.host.find(':') == std::string::npos ? url.host : "[" + url.host + "]";
  const std::string there = host + ":" + url.port;
  std::string out = "CONNECT " + there + " HTTP/1.1\r\nHost: " + there + "\r\n";
  if (!proxy.authorization.empty()) out += "Proxy-Authorization: " + proxy.authorization + "\r\n";
  return out + "\r\n";
}

}  // namespace truss::net
