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

/// No leading zeros, as the semver parser wants it.
std::optional<std::uint64_t> parse_part(std::string_view text) {
  if (text.size() > 1 && text.front() == '0') return std::nullopt;
  return parse_number<std::uint64_t>(text);
}

bool is_suffix(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '-' ||
           c == '.';
  });
}

/// Cuts `text` at the first `mark`; what follows must be well formed.
bool cut_suffix(std::string_view& text, char mark) {
  const std::size_t at = text.find(mark);
  if (at == std::string_view::npos) return true;
  const std::string_view suffix = text.substr(at + 1);
  text = text.substr(0, at);
  return !suffix.empty() && is_suffix(suffix);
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

int SemVer::compare_minor(const SemVer& other) const {
  if (major != other.major) return major < other.major ? -1 : 1;
  if (minor != other.minor) return minor < other.minor ? -1 : 1;
  return 0;
}

std::optional<SemVer> parse_semver(std::string_view text) {
  if (text.size() > 256 || !cut_suffix(text, '+') || !cut_suffix(text, '-')) return std::nullopt;
  const std::size_t first = text.find('.');
  const std::size_t second = first == std::string_view::npos ? first : text.find('.', first + 1);
  if (second == std::string_view::npos) return std::nullopt;
  const auto major = parse_part(text.substr(0, first));
  const auto minor = parse_part(text.substr(first + 1, second - first - 1));
  const auto patch = parse_part(text.substr(second + 1));
  if (!major || !minor || !patch) return std::nullopt;
  return SemVer{*major, *minor, *patch};
}

}  // namespace truss::peer
