#include "listener_url.h"

#include <algorithm>
#include <cctype>

#include "truss/common/log_text.h"
#include "truss/common/url.h"
#include "truss/net/resolver.h"

namespace truss::peerbench {
namespace {

bool is_host(const std::string& host) {
  if (host.find(':') != std::string::npos) return net::is_numeric_host(host);
  return !host.empty() && std::ranges::all_of(host, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_';
  });
}

}  // namespace

/// Completes a host, HOST:PORT or URL to a URL. `tls` selects the scheme if `text` has none.
/// `local` means that this process will listen on the address, which permits port 0.
Result<std::string> listener_url(const std::string& text, bool tls, bool local) {
  const UrlParts url = split_url(text);
  HostPort address = url.host_port();
  if (address.ambiguous) address = {url.authority, std::nullopt};  // IPv6 without brackets
  const std::string host(address.host);
  const auto port = parse_port(address.port.value_or(kListenerPort));
  if ((!url.scheme.empty() && !url.is_http()) || !is_host(host) || !port || (port == 0 && !local) ||
      url.path.find_first_not_of('/') != std::string_view::npos) {
    return fail(Code::kInvalidArgument,
                "invalid address " + truss::quoted(text) +
                    " (examples: 10.0.0.2, host-b:2390, [fd00::2]:2390, https://10.0.0.2:2390)");
  }
  return ((url.scheme.empty() ? tls : url.is_tls()) ? "https://" : "http://") +
         (host.find(':') == std::string::npos ? host : "[" + host + "]") + ":" +
         std::to_string(*port);
}

}  // namespace truss::peerbench
