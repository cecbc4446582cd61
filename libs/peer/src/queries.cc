#include "truss/peer/queries.h"

#include <algorithm>
#include <memory>
#include <mutex>
#include <utility>

#include "context.h"
#include "peer_urls.h"
#include "truss/common/url.h"
#include "truss/net/http_client.h"
#include "truss/net/resolver.h"
#include "truss/peer/text.h"

namespace truss::peer {
namespace {

/// A follower uses this many connections to forward lease renewals to an etcd leader.
constexpr std::size_t kMaxIdleQueryConnections = 256;

Code code_of(int status) {
  switch (status) {
    case 400:
      return Code::kInvalidArgument;
    case 403:
      return Code::kPermissionDenied;
    case 404:
      return Code::kNotFound;
    case 408:
      return Code::kDeadlineExceeded;
    case 410:
      return Code::kOutOfRange;
    case 412:
      return Code::kFailedPrecondition;
    case 502:
    case 503:
    case 504:  // A proxy has not reached the peer, or the peer is starting or stopping.
      return Code::kUnavailable;
    default:
      return Code::kInternal;
  }
}

/// 200 or an error.
Result<net::HttpResponse> judge(Result<net::HttpResponse> answer) {
  if (!answer) {
    if (answer.error().code != Code::kCanceled) answer.error().code = Code::kUnavailable;
    return answer;
  }
  if (answer->status == 200) return answer;
  std::string text = std::move(answer->body);
  if (text.ends_with('\n')) text.pop_back();
  return fail(code_of(answer->status), std::move(text));
}

/// Whether the request has not reached a running member. A proxy reports that with these statuses.
bool is_unreached(const Result<net::HttpResponse>& answer) {
  return !answer || code_of(answer->status) == Code::kUnavailable;
}

Unexpected unreadable(const Error& why) { return fail(Code::kUnknown, why.message); }

template <class T>
Result<T> readable(Result<T> parsed) {
  if (!parsed) return unreadable(parsed.error());
  return parsed;
}

Result<PeerMembers> read_members(const net::HttpResponse& response) {
  const auto cluster = parse_id(response.header("x-etcd-cluster-id"));
  if (!cluster)
    return fail(Code::kUnknown, "the response to GET /members lacks the X-Etcd-Cluster-ID header");
  TRUSS_ASSIGN(auto members, readable(parse_members(response.body)));
  return PeerMembers{ClusterId(*cluster), std::move(members)};
}

Result<bool> read_flag(const net::HttpResponse& response) {
  if (response.body == "true") return true;
  if (response.body == "false") return false;
  return fail(Code::kUnknown, "the peer's downgrade status is neither true nor false");
}

/// The call's URL holds only the path, until the peer's URL has been chosen.
net::HttpCall get(std::string path) {
  net::HttpCall call;
  call.url = std::move(path);
  return call;
}

net::HttpCall post(std::string path, std::string body) {
  net::HttpCall call = get(std::move(path));
  call.method = "POST";
  call.headers = {{"Content-Type", "application/protobuf"}};
  call.body = std::move(body);
  return call;
}

/// `http://`, `host`, `:2380/…` of a URL.
struct UrlAroundHost {
  std::string scheme;
  std::string host;
  std::string rest;
};

Result<UrlAroundHost> split_around_host(const std::string& url) {
  const auto parts = split_url(url);
  if (parts.scheme.empty()) return fail(Code::kInvalidArgument, "invalid URL (no scheme): " + url);
  const auto port = parts.host_port().port;
  const std::string host(
      parts.authority.substr(0, parts.authority.size() - (port ? port->size() + 1 : 0)));
  if (host.empty()) return fail(Code::kInvalidArgument, "no host in URL: " + url);
  return UrlAroundHost{std::string(parts.scheme) + "://", host,
                       std::string(parts.rest.substr(host.size()))};
}

Result<std::string> with_address(const UrlAroundHost& url, const net::NameRecords& found) {
  if (!found) {
    const bool stopped = found.error().code == Code::kCanceled;
    return fail(stopped ? Code::kCanceled : Code::kUnavailable, found.error().message);
  }
  const std::string address = net::preferred_address(*found);
  const bool v6 = address.find(':') != std::string::npos;
  return url.scheme + (v6 ? "[" + address + "]" : address) + url.rest;
}

}  // namespace

struct Queries::Impl {
  Impl(net::IoThread& loop, Runtime& runtime, net::TlsProvider tls, std::string local_address,
       UrlChoice url_choice)
      : clock(runtime.clock()),
        choice(std::move(url_choice)),
        client(std::make_unique<net::HttpClient>(
            loop, clock,
            net::HttpClientOptions{.max_idle_per_host = kMaxIdleQueryConnections,
                                   .idle_timeout = kIdleConnectionTimeout,
                                   .tls = std::move(tls),
                                   .local_address = std::move(local_address)})) {}

  /// `read` makes a Result<T> of a 200.
  template <class T, class Read>
  void ask(const std::string& given_url, net::HttpCall call, Duration timeout, Callback<T> done,
           Read read) {
    const auto urls = choice.directory ? choice.directory->alternatives_to(given_url) : nullptr;
    const std::string url = urls ? urls->current() : given_url;
    call.url.insert(0, url);
    call.times.connect = urls ? std::min(timeout, choice.dial_timeout) : timeout;
    call.times.whole = timeout;
    std::unique_lock lock(mutex);
    if (!client) {
      lock.unlock();
      return done(fail(Code::kCanceled, "stopped"));
    }
    client->fetch(std::move(call), [done = std::move(done), read, urls,
                                    url](Result<net::HttpResponse> answer) mutable {
      // Another server's 404 must not pass for the leader's answer that a lease does not exist.
      const bool is_doubtful = urls && urls->is_doubtful(url);
      if (is_doubtful && answer && answer->status != 200)
        answer = fail(Code::kUnavailable, url + " returned HTTP status " +
                                              std::to_string(answer->status) +
                                              ", and may not belong to the peer");
      const bool unreached = is_unreached(answer);
      Result<T> result = judge(std::move(answer)).and_then(read);
      if (urls && (unreached || (is_doubtful && !result))) urls->failed(url);
      done(std::move(result));
    });
  }

  bool stopped() {
    const std::lock_guard lock(mutex);
    return client == nullptr;
  }

  Clock& clock;
  const UrlChoice choice;
  net::Resolver names;
  std::mutex mutex;  ///< guards client
  std::unique_ptr<net::HttpClient> client;
};

Queries::Queries(net::IoThread& thread, Runtime& runtime, net::TlsProvider tls,
                 std::string local_address, UrlChoice choice)
    : impl_(std::make_shared<Impl>(thread, runtime, std::move(tls), std::move(local_address),
                                   std::move(choice))) {}

Queries::~Queries() { stop(); }

void Queries::stop() {
  std::unique_ptr<net::HttpClient> client;
  {
    const std::lock_guard lock(impl_->mutex);
    client = std::move(impl_->client);
  }
  client.reset();
  impl_->names.stop();
}

void Queries::members(const std::string& url, Duration timeout, Callback<PeerMembers> done) {
  impl_->ask<PeerMembers>(url, get("/members"), timeout, std::move(done), read_members);
}

void Queries::version(const std::string& url, Duration timeout, Callback<PeerVersions> done) {
  net::HttpCall call = get("/version");
  call.headers.emplace_back("X-Truss-Health", "1");
  impl_->ask<PeerVersions>(
      url, std::move(call), timeout, std::move(done),
      [](const net::HttpResponse& r) { return readable(parse_versions(r.body)); });
}

void Queries::downgrade_enabled(const std::string& url, Duration timeout, Callback<bool> done) {
  impl_->ask<bool>(url, get("/downgrade/enabled"), timeout, std::move(done), read_flag);
}

void Queries::lease_renew(const std::string& url, std::int64_t id, Duration timeout,
                          Callback<std::int64_t> done) {
  net::HttpCall call = post("/leases", renew_request(id));
  call.repeatable = true;
  impl_->ask<std::int64_t>(
      url, std::move(call), timeout, std::move(done),
      [id](const net::HttpResponse& r) { return readable(parse_renew_response(r.body, id)); });
}

void Queries::lease_time_to_live(const std::string& url, std::int64_t id, bool keys,
                                 Duration timeout, Callback<PeerLease> done) {
  net::HttpCall call = post("/leases/internal", time_to_live_request({id, keys}));
  call.repeatable = true;
  impl_->ask<PeerLease>(
      url, std::move(call), timeout, std::move(done),
      [](const net::HttpResponse& r) { return readable(parse_time_to_live_response(r.body)); });
}

void Queries::promote(const std::string& url, raft::NodeId id, Duration timeout,
                      Callback<std::vector<Member>> done) {
  net::HttpCall call = post("/members/promote/" + std::to_string(id.value()), {});
  impl_->ask<std::vector<Member>>(
      url, std::move(call), timeout, std::move(done),
      [](const net::HttpResponse& r) { return readable(parse_members(r.body)); });
}

void Queries::hash_kv(const std::string& url, ClusterId cluster, std::int64_t revision,
                      Duration timeout, Callback<PeerHashKv> done) {
  net::HttpCall call = get("/members/hashkv");
  call.headers = {{"Content-Type", "application/json"},
                  {"X-Etcd-Cluster-Id", id_text(cluster.value())}};
  call.body = hash_kv_request_json(revision);
  impl_->ask<PeerHashKv>(
      url, std::move(call), timeout, std::move(done),
      [](const net::HttpResponse& r) { return readable(parse_hash_kv(r.body)); });
}

void Queries::slot_hashes(const std::string& url, ClusterId cluster, std::int64_t revision,
                          Duration timeout, Callback<SlotHashes> done) {
  net::HttpCall call = post("/members/slots", slot_hashes_request(revision));
  call.headers.emplace_back("X-Etcd-Cluster-Id", id_text(cluster.value()));
  call.repeatable = true;
  impl_->ask<SlotHashes>(
      url, std::move(call), timeout, std::move(done),
      [](const net::HttpResponse& r) { return readable(parse_slot_hashes_response(r.body)); });
}

void Queries::slot_keys(const std::string& url, ClusterId cluster, const SlotKeysRequest& request,
                        Duration timeout, Callback<SlotKeys> done) {
  net::HttpCall call = post("/members/slots/keys", slot_keys_request(request));
  call.headers.emplace_back("X-Etcd-Cluster-Id", id_text(cluster.value()));
  call.repeatable = true;
  impl_->ask<SlotKeys>(
      url, std::move(call), timeout, std::move(done),
      [](const net::HttpResponse& r) { return readable(parse_slot_keys_response(r.body)); });
}

void Queries::call_extension(const std::string& url, const cluster::ExtensionRequest& request,
                             Duration timeout, Callback<std::string> done) {
  net::HttpCall call = post("/members/repair/" + request.name, request.body);
  call.headers.emplace_back("X-Etcd-Cluster-Id", id_text(request.cluster.value()));
  call.repeatable = true;
  call.max_response_bytes = cluster::kMaxExtensionResponseBytes;
  impl_->ask<std::string>(url, std::move(call), timeout, std::move(done),
                          [](const net::HttpResponse& r) { return Result<std::string>(r.body); });
}

void Queries::resolve(const std::string& url, Duration timeout, Callback<std::string> done) {
  const auto parts = split_around_host(url);
  if (!parts) return done(Unexpected(parts.error()));
  if (impl_->stopped()) return done(fail(Code::kCanceled, "stopped"));
  if (parts->host.starts_with('[')) return done(url);
  impl_->names.look_up(net::LookupKind::kAddresses, parts->host, timeout,
                       [parts, done = std::move(done)](const net::NameRecords& found) mutable {
                         done(with_address(*parts, found));
                       });
}

}  // namespace truss::peer
