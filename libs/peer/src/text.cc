#include "truss/peer/text.h"

#include <algorithm>
#include <array>

#include "truss/common/bytes.h"
#include "truss/common/join.h"
#include "truss/common/parse_number.h"
#include "truss/common/spelling.h"
#include "truss/common/url.h"

namespace truss::peer {
namespace {

constexpr std::size_t kMaxPeerUrls = 64;
constexpr std::size_t kMaxPeerUrlsBytes = 8u << 10;

bool is_peer_url(std::string_view text) {
  const UrlParts url = split_url(text);
  const std::string_view host = url.host_port().host;
  return (url.is_http() || url.is_unix()) && url.is_host_and_port() &&
         std::all_of(host.begin(), host.end(), [](char c) {
           return c > ' ' && c < 0x7f && c != '@' && c != '\\' && c != '[' && c != ']';
         });
}

}  // namespace

std::optional<std::uint64_t> parse_id(std::string_view hex) {
  return parse_number<std::uint64_t>(hex, 16);
}

std::optional<std::uint64_t> parse_decimal(std::string_view text) {
  return parse_number<std::uint64_t>(text);
}

Result<std::vector<std::string>> parse_peer_urls(std::string_view text) {
  if (text.size() > kMaxPeerUrlsBytes)
    return fail(Code::kInvalidArgument, "the list of peer URLs is too long");
  std::vector<std::string> urls;
  for (const std::string& part : split(text, ',')) {
    const std::string_view url = trim_space(part);
    if (!is_peer_url(url)) {
      return fail(Code::kInvalidArgument, "invalid peer URL: " + truss::quoted(url.substr(0, 200)));
    }
    urls.emplace_back(url);
    if (urls.size() > kMaxPeerUrls) return fail(Code::kInvalidArgument, "too many peer URLs");
  }
  std::sort(urls.begin(), urls.end());
  return urls;
}

}  // namespace truss::peer
