#include "upkeep/peer_url_check.h"

#include <algorithm>
#include <set>

#include "start/cluster_inquiry.h"
#include "truss/common/join.h"
#include "truss/common/url.h"
#include "truss/recovery/peer_poll.h"

namespace truss::server {
namespace {

using Urls = std::vector<std::string>;

struct PeerAddress {
  std::string host;  ///< `localhost` for every loopback address
  std::string port;

  bool is_wildcard() const { return host == "0.0.0.0" || host == "::"; }
};

PeerAddress host_port(const std::string& url) {
  const std::string canonical = canonical_url(url);
  const auto address = split_url(canonical).host_port();
  const bool loopback = address.host.starts_with("127.") || address.host == "::1";
  return {loopback ? "localhost" : std::string(address.host),
          std::string(address.port.value_or(""))};
}

/// Whether `test(stored, listen)` holds for any stored URL and listen URL.
template <class Test>
bool any_pair(const Urls& stored, const Urls& listen, Test test) {
  for (const std::string& url : stored) {
    for (const std::string& listener : listen) {
      if (test(host_port(url), host_port(listener))) return true;
    }
  }
  return false;
}

bool is_served_by(const PeerAddress& stored, const PeerAddress& listen) {
  return stored.port == listen.port && (listen.is_wildcard() || stored.host == listen.host);
}

bool is_same_machine(const PeerAddress& stored, const PeerAddress& listen) {
  return stored.host == listen.host || stored.host == "localhost";
}

bool failed_to_connect(const Result<PeerMembers>& response) {
  if (response) return false;
  const Error& error = response.error();
  return error.code == Code::kDeadlineExceeded ||
         error.message.find("dial tcp ") != std::string::npos;
}

void warn(const ThisMember& member, const std::string& problem, const Urls& stored,
          std::string_view flag, const Urls& configured, const std::string& new_urls) {
  if (member.stopping) return;
  member.logger().warn(
      problem + "; other members connect to the stored URLs, so either correct the flag or run " +
          "`etcdctl member update " + id_text(member.id) + " --peer-urls=" + new_urls +
          "` (see docs/guides/membership.md)",
      {{"stored-peer-urls", stored}, {flag, configured}});
}

}  // namespace

void PeerUrlCheck::check_once(State state) {
  if (checked_) return;
  const auto members = member_.members();
  const auto self = std::find_if(members->begin(), members->end(),
                                 [this](const Member& m) { return m.id == member_.id; });
  if (self == members->end()) return;
  checked_ = true;
  const Config& config = member_.config;
  if (config.advertise_peer_urls_given &&
      canonical_urls(self->peer_urls) != canonical_urls(config.advertise_peer_urls)) {
    return compare_advertised(self->peer_urls);
  }
  check_listeners(self->peer_urls, state);
}

/// A host name and its address are the same URL, so the URLs are compared after resolving them.
void PeerUrlCheck::compare_advertised(const Urls& stored) const {
  Urls all = stored;
  const Urls& advertised = member_.config.advertise_peer_urls;
  all.insert(all.end(), advertised.begin(), advertised.end());
  PeerPoll<std::string>::begin(
      one_target_per_url(all),
      [this](const std::string& url, auto done) {
        member_.env.queries.resolve(url, member_.poll_timeout(), std::move(done));
      },
      [this, stored, all](const std::vector<Result<std::string>>& resolved) {
        std::set<std::string> in_cluster;
        std::set<std::string> in_flag;
        for (std::size_t i = 0; i < all.size(); ++i) {
          (i < stored.size() ? in_cluster : in_flag)
              .insert(canonical_url(resolved[i].value_or(all[i])));
        }
        if (in_cluster == in_flag) return;
        const Urls& flag = member_.config.advertise_peer_urls;
        warn(member_,
             "--initial-advertise-peer-urls differs from the peer URLs that the cluster has stored "
             "for this member",
             stored, "initial-advertise-peer-urls", flag, join_words(flag, ","));
      });
}

/// Warns if no stored URL is served by a listener or accepts a connection. A NAT gateway may be
/// unreachable from the inside, so a second sign of a mistake is required: the stored URL is on
/// this machine, or the member has no leader and no flag confirms the URL.
void PeerUrlCheck::check_listeners(const Urls& stored, State state) const {
  const Config& config = member_.config;
  const Urls& listen = config.listen_peer_urls;
  const bool never_configured = stored == Config().advertise_peer_urls;
  if (listen.empty() || never_configured || any_pair(stored, listen, is_served_by)) return;
  const bool isolated = state == State::kNoLeader && !config.advertise_peer_urls_given;
  if (!isolated && !any_pair(stored, listen, is_same_machine)) return;
  PeerPoll<PeerMembers>::begin(
      one_target_per_url(stored),
      [this](const std::string& url, auto done) {
        member_.env.queries.members(url, member_.poll_timeout(), std::move(done));
      },
      [this, stored](const std::vector<Result<PeerMembers>>& responses) {
        if (!std::all_of(responses.begin(), responses.end(), failed_to_connect)) return;
        warn(member_,
             "this member is unreachable at the peer URLs that the cluster has stored for it, and "
             "--listen-peer-urls does not include those URLs",
             stored, "listen-peer-urls", member_.config.listen_peer_urls, "NEW_URLS");
      },
      [](const Result<PeerMembers>& response) { return !failed_to_connect(response); });
}

}  // namespace truss::server
