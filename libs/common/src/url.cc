#include "truss/common/url.h"

#include <algorithm>

#include "truss/common/parse_number.h"

namespace truss {

HostPort split_host_port(std::string_view address) {
  const auto in_brackets = [](std::string_view text) {
    return text.starts_with('[') && text.ends_with(']');
  };
  HostPort out{address, std::nullopt};
  const std::size_t colon = address.rfind(':');
  if (colon != std::string_view::npos && !in_brackets(address)) {
    out = {address.substr(0, colon), address.substr(colon + 1)};
  }
  if (in_brackets(out.host)) {
    out.host = out.host.substr(1, out.host.size() - 2);
  } else {
    out.ambiguous = out.host.find(':') != std::string_view::npos;
  }
  return out;
}

std::optional<std::uint16_t> parse_port(std::string_view text) {
  return parse_number<std::uint16_t>(text);
}

bool UrlParts::is_host_and_port() const {
  const HostPort address = host_port();
  return path.empty() && !address.host.empty() && !address.ambiguous && address.port &&
         parse_port(*address.port);
}

UrlParts split_url(std::string_view text) {
  UrlParts url;
  url.rest = text;
  if (const std::size_t end = text.find("://"); end != std::string_view::npos) {
    url.scheme = text.substr(0, end);
    url.rest = text.substr(end + 3);
  }
  const std::size_t path = std::min(url.rest.find_first_of("/?#"), url.rest.size());
  url.authority = url.rest.substr(0, path);
  url.path = url.rest.substr(path);
  return url;
}

}  // namespace truss
