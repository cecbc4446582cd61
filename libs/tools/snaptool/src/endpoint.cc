#include "truss/snaptool/endpoint.h"

#include <algorithm>
#include <cctype>
#include <sstream>
#include <vector>

#include "truss/client/endpoint.h"

namespace truss::snaptool {

bool names_endpoint(const std::string& text) {
  if (client::scheme_wants_tls(text).has_value() || text.starts_with("unix:")) {
    return true;
  }
  const std::size_t colon = text.rfind(':');
  return colon != std::string::npos && colon + 1 < text.size() &&
         text.find('/') == std::string::npos &&
         std::all_of(text.begin() + static_cast<std::ptrdiff_t>(colon) + 1, text.end(),
                     [](unsigned char c) { return std::isdigit(c) != 0; });
}

namespace {

using Member = std::unique_ptr<client::Client>;

/// A snapshot's stream has no deadline: one that stands still is noticed after twice this.
constexpr auto kKeepalive = std::chrono::seconds(10);

std::vector<std::string> parts(const std::string& list) {
  std::vector<std::string> out;
  std::istringstream in(list);
  for (std::string part; std::getline(in, part, ',');) out.push_back(part);
  return out;
}

/// As etcd's client: the scheme decides, and without one any option of TLS.
bool wants_tls(const Endpoint& endpoint, const std::string& address) {
  if (const auto wanted = client::scheme_wants_tls(address)) return *wanted;
  if (address.starts_with("unix:")) return false;
  return !endpoint.tls.empty() || !endpoint.insecure_transport;
}

bool unreachable(const Error& error) {
  return error.code == Code::kUnavailable || error.code == Code::kDeadlineExceeded;
}

/// The message alone doesn't always say who it is about.
Unexpected told_of(const std::string& address, const Error& error) {
  const std::size_t scheme = address.find("://");
  const std::string where = scheme == std::string::npos ? address : address.substr(scheme + 3);
  if (error.message.find(where) != std::string::npos) return Unexpected(error);
  return fail(address, error);
}

/// *Errors:* unreachable() ones, or the refusal of the login.
Result<Member> reach(Clock& clock, const Endpoint& endpoint, const std::string& address,
                     std::shared_ptr<const net::TlsContext> tls) {
  client::ClientOptions options;
  options.timeout = endpoint.command_timeout;
  options.channel.connect_timeout = endpoint.dial_timeout;
  options.channel.tls = std::move(tls);
  options.channel.keepalive = kKeepalive;
  auto member = std::make_unique<client::Client>(clock, address, options);
  if (endpoint.user.empty()) {
    const auto status = member->status();
    if (!status && unreachable(status.error())) return told_of(address, status.error());
    return member;
  }
  const auto in = member->authenticate(endpoint.user, endpoint.password);
  if (in) return member;
  if (unreachable(in.error())) return told_of(address, in.error());
  return fail(Code::kUnauthenticated,
              "cannot log in as " + endpoint.user + " at " + address + ": " + in.error().message);
}

}  // namespace

Result<Member> connect(FileSystem& files, Clock& clock, const Endpoint& endpoint) {
  std::shared_ptr<const net::TlsContext> tls;
  std::string failures;
  for (const std::string& address : parts(endpoint.address)) {
    const bool secure = wants_tls(endpoint, address);
    if (secure && tls == nullptr) {
      TRUSS_ASSIGN(tls, net::TlsContext::load(files, endpoint.tls));
    }
    auto member = reach(clock, endpoint, address, secure ? tls : nullptr);
    if (member || !unreachable(member.error())) return member;
    failures += (failures.empty() ? "" : "; ") + member.error().message;
  }
  return fail(Code::kDeadlineExceeded, failures.empty() ? "no endpoint was given" : failures);
}

}  // namespace truss::snaptool
