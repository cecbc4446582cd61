#include "truss/client/client.h"

#include <utility>

#include "codec.h"
#include "endpoint_list.h"
#include "router.h"

namespace truss::client {
namespace {

std::string text(ByteView bytes) { return std::string(bytes); }

/// One unary call, from message to message.
template <class Response>
Result<Response> unary(const Client& client, const char* path,
                       const google::protobuf::MessageLite& request, bool serializable = false) {
  TRUSS_ASSIGN(const auto router, Router::of(client));
  const Route route = serializable ? Route::kLocal : route_of(path);
  return decode<Response>(path, router->call({path, encode(request), route}));
}

Result<> check_arguments(const std::vector<std::string>& endpoints, const ClientOptions& options) {
  if (endpoints.empty()) return fail(Code::kInvalidArgument, "no endpoint was given");
  if (options.timeout > Duration::zero() && options.channel.connect_timeout > Duration::zero())
    return {};
  return fail(Code::kInvalidArgument,
              "the request timeout and the connect timeout must be positive");
}

}  // namespace

Client::Client(Clock& clock, std::string endpoint, ClientOptions options) {
  const std::vector<std::string> endpoints = split_endpoints({std::move(endpoint)});
  impl_ = std::make_shared<Impl>(clock, endpoints, options, endpoints.size() > 1, 0);
}

Result<Client> Client::connect(Clock& clock, const std::vector<std::string>& endpoints,
                               const ClientOptions& options, std::uint64_t cluster_id) {
  TRUSS_TRY(check_arguments(endpoints, options));
  Client client(
      std::make_shared<Impl>(clock, split_endpoints(endpoints), options, true, cluster_id));
  TRUSS_TRY(client.impl_->connect());
  return client;
}

Client::~Client() { Router::close(impl_); }

Client& Client::operator=(Client&& other) noexcept {
  if (this != &other) Router::close(std::exchange(impl_, std::move(other.impl_)));
  return *this;
}

const std::string& Client::endpoint() const {
  static const std::string kNone;
  return impl_ == nullptr ? kNone : impl_->link_for(Route::kPinned).endpoint();
}

bool Client::outcome_unknown(const Error& error) { return !had_no_effect(error); }

Result<Header> Client::put(ByteView key, ByteView value, std::int64_t lease) {
  pb::PutRequest request;
  request.set_key(text(key));
  request.set_value(text(value));
  request.set_lease(lease);
  TRUSS_ASSIGN(const auto answer, unary<pb::PutResponse>(*this, "/etcdserverpb.KV/Put", request));
  return header_of(answer.header());
}

Result<void> Client::authenticate(const std::string& user, const std::string& password) {
  TRUSS_ASSIGN(const auto router, Router::of(*this));
  router->identity().set_user(user, password);
  return router->log_in();
}

Result<RangeResult> Client::range(ByteView key, ByteView range_end, std::int64_t limit,
                                  std::int64_t revision, bool serializable) {
  pb::RangeRequest request;
  request.set_key(text(key));
  request.set_range_end(text(range_end));
  request.set_limit(limit);
  request.set_revision(revision);
  request.set_serializable(serializable);
  TRUSS_ASSIGN(const auto answer,
               unary<pb::RangeResponse>(*this, "/etcdserverpb.KV/Range", request, serializable));
  RangeResult out{header_of(answer.header()), {}, answer.count(), answer.more()};
  out.kvs.reserve(static_cast<std::size_t>(answer.kvs_size()));
  for (const auto& kv : answer.kvs()) out.kvs.push_back(key_value(kv));
  return out;
}

Result<std::optional<KeyValue>> Client::get(ByteView key, bool serializable) {
  TRUSS_ASSIGN(RangeResult found, range(key, {}, 0, 0, serializable));
  if (found.kvs.empty()) return std::nullopt;
  return std::move(found.kvs.front());
}

Result<std::int64_t> Client::remove(ByteView key, ByteView range_end) {
  pb::DeleteRangeRequest request;
  request.set_key(text(key));
  request.set_range_end(text(range_end));
  TRUSS_ASSIGN(const auto answer,
               unary<pb::DeleteRangeResponse>(*this, "/etcdserverpb.KV/DeleteRange", request));
  return answer.deleted();
}

Result<Header> Client::compact(std::int64_t revision, bool physical) {
  pb::CompactionRequest request;
  request.set_revision(revision);
  request.set_physical(physical);
  TRUSS_ASSIGN(const auto answer,
               unary<pb::CompactionResponse>(*this, "/etcdserverpb.KV/Compact", request));
  return header_of(answer.header());
}

Result<std::int64_t> Client::grant_lease(std::int64_t ttl_seconds) {
  pb::LeaseGrantRequest request;
  request.set_ttl(ttl_seconds);
  TRUSS_ASSIGN(const auto answer,
               unary<pb::LeaseGrantResponse>(*this, "/etcdserverpb.Lease/LeaseGrant", request));
  return answer.id();
}

Result<void> Client::revoke_lease(std::int64_t id) {
  pb::LeaseRevokeRequest request;
  request.set_id(id);
  TRUSS_TRY(unary<pb::LeaseRevokeResponse>(*this, "/etcdserverpb.Lease/LeaseRevoke", request));
  return {};
}

Result<Status> Client::status() {
  TRUSS_ASSIGN(
      const auto answer,
      unary<pb::StatusResponse>(*this, "/etcdserverpb.Maintenance/Status", pb::StatusRequest()));
  return Status{header_of(answer.header()), answer.version(),
                answer.storageversion(),    answer.dbsize(),
                answer.dbsizeinuse(),       answer.leader(),
                answer.raftindex(),         answer.raftappliedindex(),
                answer.islearner(),         {answer.errors().begin(), answer.errors().end()}};
}

Result<HashKv> Client::hash_kv(std::int64_t revision) {
  pb::HashKVRequest request;
  request.set_revision(revision);
  TRUSS_ASSIGN(const auto answer,
               unary<pb::HashKVResponse>(*this, "/etcdserverpb.Maintenance/HashKV", request));
  return HashKv{header_of(answer.header()), answer.hash(), answer.compact_revision(),
                answer.hash_revision()};
}

Result<std::vector<Member>> Client::members() {
  TRUSS_ASSIGN(const auto answer,
               unary<pb::MemberListResponse>(*this, "/etcdserverpb.Cluster/MemberList",
                                             pb::MemberListRequest()));
  std::vector<Member> out;
  for (const auto& m : answer.members()) {
    out.push_back({m.id(),
                   m.name(),
                   {m.peerurls().begin(), m.peerurls().end()},
                   {m.clienturls().begin(), m.clienturls().end()},
                   m.islearner()});
  }
  return out;
}

Result<std::uint64_t> Client::add_member(const std::vector<std::string>& peer_urls, bool learner) {
  pb::MemberAddRequest request;
  for (const std::string& url : peer_urls) request.add_peerurls(url);
  request.set_islearner(learner);
  TRUSS_ASSIGN(const auto answer,
               unary<pb::MemberAddResponse>(*this, "/etcdserverpb.Cluster/MemberAdd", request));
  return answer.member().id();
}

Result<void> Client::remove_member(std::uint64_t id) {
  pb::MemberRemoveRequest request;
  request.set_id(id);
  TRUSS_TRY(unary<pb::MemberRemoveResponse>(*this, "/etcdserverpb.Cluster/MemberRemove", request));
  return {};
}

Result<void> Client::promote_member(std::uint64_t id) {
  pb::MemberPromoteRequest request;
  request.set_id(id);
  TRUSS_TRY(
      unary<pb::MemberPromoteResponse>(*this, "/etcdserverpb.Cluster/MemberPromote", request));
  return {};
}

Result<void> Client::defragment() {
  TRUSS_TRY(unary<pb::DefragmentResponse>(*this, "/etcdserverpb.Maintenance/Defragment",
                                          pb::DefragmentRequest()));
  return {};
}

Result<SharedBytes> Client::call(std::string_view path, ByteView request, Token token) {
  if (path.empty()) return fail(Code::kInvalidArgument, "the path of the method is empty");
  TRUSS_ASSIGN(const auto router, Router::of(*this));
  return router->call(
      {text(path), SharedBytes::copy(request), route_of(path), token == Token::kSent});
}

net::ClientStream Client::open(std::string_view path,
                               std::shared_ptr<net::ClientStreamHandler> handler) {
  if (handler == nullptr) return {};
  // The handler may destroy this client before the function returns.
  const std::shared_ptr<Router> router = impl_;
  const Result<> usable = router != nullptr ? router->loop().check_has_thread() : moved_from();
  if (usable) {
    return router->link_for(route_of(path))
        .open(path, std::move(handler), {router->identity().metadata(), std::nullopt});
  }
  handler->on_done(usable.error(), {});
  return {};
}

}  // namespace truss::client
