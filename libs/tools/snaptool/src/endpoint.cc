#include "truss/snaptool/endpoint.h"

#include <algorithm>
#include <cctype>
#include <sstream>
#include <vector>

#include "truss/client/endpoint.h"
#include "truss/common/version.h"
#include "truss/net/connection_failure.h"
#include "truss/tool/next.h"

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

/// Returns why a member with this status cannot serve linearizable reads, or an empty string.
std::string limitation(const Result<client::Status>& status) {
  if (!status) return {};
  if (status->is_learner) return "is a learner";
  return status->leader == 0 ? "has no leader" : "";
}

/// etcd 3.4 rejects a learner's calls as unavailable, and later releases as a failed precondition.
bool needs_voter(const Error& error) {
  return unreachable(error) || error.code == Code::kFailedPrecondition;
}

struct Reached {
  Member member;
  bool limited = false;  ///< the member is a learner or has no leader
};

/// Whether the member has rejected the user or the request, and would do so with a quorum too.
bool rejects_caller(const Error& error) {
  return error.code == Code::kPermissionDenied || error.code == Code::kUnauthenticated ||
         error.code == Code::kInvalidArgument;
}

Unexpected unconfirmed(const client::Client& member, const std::string& reason) {
  return fail(Code::kDeadlineExceeded,
              member.endpoint() + " " + reason +
                  ", so it may lack the latest writes; to read its own data anyway, pass "
                  "--consistency s",
              tool::retry_with({"--consistency", "s"}));
}

/// *Errors:* unreachable() ones, or the rejection of the login.
Result<Reached> reach(Clock& clock, const Endpoint& endpoint, const std::string& address,
                      std::shared_ptr<const net::TlsContext> tls) {
  client::ClientOptions options;
  options.timeout = endpoint.command_timeout;
  options.channel.connect_timeout = endpoint.dial_timeout;
  options.channel.tls = std::move(tls);
  options.channel.keepalive = kKeepalive;
  options.channel.user_agent = "truss/" + std::string(release_version());
  auto member = std::make_unique<client::Client>(clock, address, options);
  const auto status = member->status();
  if (!status && unreachable(status.error())) return told_of(address, status.error());
  const std::string limit = limitation(status);
  if (endpoint.user.empty()) return Reached{std::move(member), !limit.empty()};
  const auto in = member->authenticate(endpoint.user, endpoint.password);
  if (in) return Reached{std::move(member), !limit.empty()};
  const std::string failure =
      "cannot log in as " + endpoint.user + " at " + address + ": " + in.error().message;
  if (!needs_voter(in.error())) return fail(Code::kUnauthenticated, failure);
  return fail(Code::kUnavailable,
              failure + " (" + (limit.empty() ? "" : "the member " + limit + ", and ") +
                  "a login needs a voter with a quorum; a client certificate, given with --cert "
                  "in place of --user, does not)");
}

}  // namespace

Result<Member> connect(FileSystem& files, Clock& clock, const Endpoint& endpoint) {
  std::shared_ptr<const net::TlsContext> tls;
  std::vector<Member> limited;
  std::string failures;
  Suggestion next;
  bool untrusted = false;
  const auto note = [&](const Error& error) {
    failures += (failures.empty() ? "" : "; ") + error.message;
    if (next.empty()) next = error.suggestion;
  };
  const auto is_current = [&](client::Client& member) -> Result<bool> {
    if (!endpoint.quorum_key) return true;
    const auto confirmed = confirmed_revision(member, *endpoint.quorum_key);
    if (confirmed) return true;
    if (!unreachable(confirmed.error())) return Unexpected(confirmed.error());
    note(confirmed.error());
    return false;
  };
  for (const std::string& address : parts(endpoint.address)) {
    const bool secure = wants_tls(endpoint, address);
    if (secure && tls == nullptr) {
      TRUSS_ASSIGN(tls, net::TlsContext::load(files, endpoint.tls));
    }
    auto reached = reach(clock, endpoint, address, secure ? tls : nullptr);
    if (reached && reached->limited) {
      limited.push_back(std::move(reached->member));
    } else if (reached) {
      TRUSS_ASSIGN(const bool current, is_current(*reached->member));
      if (current) return std::move(reached->member);
    }
    if (reached) continue;
    if (!unreachable(reached.error())) return Unexpected(reached.error());
    untrusted |=
        net::connection_failure_of(reached.error()) == net::ConnectionFailure::kUntrustedServer;
    note(reached.error());
  }
  for (Member& member : limited) {
    TRUSS_ASSIGN(const bool current, is_current(*member));
    if (current) return std::move(member);
  }
  if (untrusted && endpoint.tls.ca_file.empty())
    failures += "; give the cluster's CA with --cacert";
  return fail(Code::kDeadlineExceeded, failures.empty() ? "no endpoint was given" : failures, next);
}

Result<std::int64_t> confirmed_revision(client::Client& member, ByteView key) {
  const std::string probe = key.empty() ? std::string(1, '\0') : std::string(key);
  auto read = member.range(probe, {});
  // A change of the leader ends the reads that are waiting.
  if (!read && read.error().code == Code::kUnavailable) read = member.range(probe, {});
  if (read) return read->header.revision;
  if (rejects_caller(read.error())) return Unexpected(read.error());
  const std::string limit = limitation(member.status());
  return unconfirmed(member, !limit.empty() ? limit
                                            : "did not confirm a read with a quorum (" +
                                                  read.error().message + ")");
}

}  // namespace truss::snaptool
