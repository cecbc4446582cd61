#include "kv_proxy.h"

#include <algorithm>
#include <utility>

#include "forwarded_call.h"
#include "messages.h"
#include "truss/proto/rpc.pb.h"

namespace truss::proxy {
namespace {

namespace pb = etcdserverpb;

constexpr std::size_t kMaxCacheEntries = 2048;  // the same limit as in etcd
constexpr std::size_t kMaxCacheBytes = 64u << 20;
/// Maximum age of a cached response. Writes that bypass this proxy become visible within this time.
constexpr Duration kMaxCacheAge = std::chrono::seconds(1);

/// Bounds the response header that the cache stores to detect changes in the cluster. The bound is
/// needed because the first field of a RangeStream response is a chunk of the result instead.
constexpr std::size_t kMaxHeaderBytes = 64;

constexpr std::string_view kRange = "/etcdserverpb.KV/Range";

/// Builds the cache key from the caller's metadata and the request.
std::string cache_key(const pb::RangeRequest& request, const net::Metadata& metadata) {
  std::string key;
  for (const auto& [name, value] : metadata) key += name + '=' + value + '\n';
  key += '\n';
  return key + request.SerializeAsString();
}

Upstream::Call make_call(std::string_view path, const net::CallContext& call, SharedBytes request) {
  return {path, std::move(request), forwarded_metadata(call), call.deadline(), false, call};
}

/// Parses a request and drops unknown fields if a namespace is set. A member's decoder accepts more
/// than this one (overlong tags, fields of later releases). Anything that the proxy does not
/// understand could name keys outside the namespace, so it is never forwarded. `space` is the
/// namespace: a key prefix that enter() adds and leave() removes. whole() means no prefix.
template <class Request>
Result<> read_request(Request& request, const SharedBytes& bytes, const KeySpace& space) {
  if (!parse(request, bytes.view())) {
    return fail(Code::kInternal,
                "grpc: error unmarshalling request: proto: cannot parse invalid wire-format data");
  }
  if (!space.whole()) request.DiscardUnknownFields();
  return {};
}

/// Returns the response with the namespace prefix removed from its keys.
template <class Response>
SharedBytes leave(const KeySpace& space, SharedBytes answer) {
  Response response;
  if (space.whole() || !parse(response, answer.view())) return answer;
  space.leave(response);
  return serialize(response);
}

pb::RequestOp op_of(const pb::PutRequest& request) {
  pb::RequestOp op;
  *op.mutable_request_put() = request;
  return op;
}
pb::RequestOp op_of(const pb::DeleteRangeRequest& request) {
  pb::RequestOp op;
  *op.mutable_request_delete_range() = request;
  return op;
}
pb::RequestOp op_of(const pb::TxnRequest& request) {
  pb::RequestOp op;
  *op.mutable_request_txn() = request;
  return op;
}

SharedBytes answer_in(const pb::ResponseOp& op) {
  if (op.has_response_put()) return serialize(op.response_put());
  if (op.has_response_delete_range()) return serialize(op.response_delete_range());
  return serialize(op.response_txn());
}

}  // namespace

KvProxy::KvProxy(Upstream& upstream, const KeySpace& space, net::IoThread& thread, Clock& clock,
                 const GrpcProxyOptions& options)
    : upstream_(upstream),
      space_(space),
      thread_(thread),
      clock_(clock),
      ordered_reads_(options.ordered_reads),
      leases_(options.leasing_prefix),
      cache_(kMaxCacheEntries, kMaxCacheBytes, kMaxCacheAge) {}

void KvProxy::install(net::Server& server, Traffic& traffic) {
  traffic.serve(server, std::string(kRange), [this](const auto& call, auto request, auto done) {
    range(call, std::move(request), std::move(done));
  });
  traffic.serve(server, "/etcdserverpb.KV/Put", [this](const auto& call, auto request, auto done) {
    change<pb::PutRequest, pb::PutResponse>("/etcdserverpb.KV/Put", call, std::move(request),
                                            std::move(done));
  });
  traffic.serve(server, "/etcdserverpb.KV/DeleteRange",
                [this](const auto& call, auto request, auto done) {
                  change<pb::DeleteRangeRequest, pb::DeleteRangeResponse>(
                      "/etcdserverpb.KV/DeleteRange", call, std::move(request), std::move(done));
                });
  traffic.serve(server, "/etcdserverpb.KV/Txn", [this](const auto& call, auto request, auto done) {
    change<pb::TxnRequest, pb::TxnResponse>("/etcdserverpb.KV/Txn", call, std::move(request),
                                            std::move(done));
  });
  traffic.serve(server, "/etcdserverpb.KV/Compact",
                [this](const auto& call, auto request, auto done) {
                  upstream_.call(make_call("/etcdserverpb.KV/Compact", call, std::move(request)),
                                 std::move(done));
                });
  traffic.serve(server, "/etcdserverpb.KV/RangeStream", "server_stream",
                [this](const net::CallContext& call, Traffic::Port port) {
                  if (space_.whole()) {
                    return forward_call(upstream_, "/etcdserverpb.KV/RangeStream", call,
                                        std::move(port));
                  }
                  return forward_call(
                      upstream_, "/etcdserverpb.KV/RangeStream", call, std::move(port),
                      [this](const SharedBytes& bytes) -> Result<SharedBytes> {
                        pb::RangeRequest request;
                        TRUSS_TRY(read_request(request, bytes, space_));
                        space_.enter(request);
                        return serialize(request);
                      },
                      [this](SharedBytes answer) {
                        return leave<pb::RangeStreamResponse>(space_, std::move(answer));
                      });
                });
}

/// Sees every response from the cluster. A header that differs from the last one empties the cache.
void KvProxy::observe(ByteView response) {
  highest_revision_ = std::max(highest_revision_, revision_of(response));
  cache_.observe(header_of(response).substr(0, kMaxHeaderBytes));
}

void KvProxy::range(const net::CallContext& call, SharedBytes bytes, Upstream::Done done) {
  pb::RangeRequest request;
  if (const auto read = read_request(request, bytes, space_); !read)
    return done(Unexpected(read.error()));
  Upstream::Call question = make_call(kRange, call, SharedBytes());
  question.repeatable = true;
  // The cache key ignores the `serializable` flag, so that the response to a linearizable read can
  // serve later serializable ones.
  const bool serializable = request.serializable();
  request.set_serializable(true);
  std::string key = cache_key(request, question.metadata);
  request.set_serializable(serializable);
  if (serializable) {
    if (auto known = cache_.find(key, clock_.now())) {
      ++hits_;
      return done(*std::move(known));
    }
    ++misses_;
  }
  space_.enter(request);
  question.request = space_.whole() ? std::move(bytes) : serialize(request);
  fetch(std::move(question), std::move(key), std::move(request), std::move(done));
}

void KvProxy::fetch(Upstream::Call call, std::string key, pb::RangeRequest request,
                    Upstream::Done done) {
  const Upstream::Call again = call;
  upstream_.call(std::move(call), [this, again, generation = cache_.generation(),
                                   key = std::move(key), request = std::move(request),
                                   done = std::move(done)](Result<SharedBytes> answer) mutable {
    if (!answer) return done(std::move(answer));
    const std::int64_t revision = revision_of(answer->view());
    if (ordered_reads_ && request.serializable() && revision < highest_revision_) {
      // This member is behind an earlier response, so repeat the read as a linearizable one.
      request.set_serializable(false);
      Upstream::Call ordered = again;
      ordered.request = serialize(request);
      return fetch(std::move(ordered), std::move(key), std::move(request), std::move(done));
    }
    SharedBytes shown = leave<pb::RangeResponse>(space_, *std::move(answer));
    // Reads of a past revision are not cached: a compaction invalidates them without changing any
    // header.
    if (request.revision() <= 0) cache_.add(std::move(key), shown, generation, clock_.now());
    done(std::move(shown));
  });
}

template <class Request, class Response>
void KvProxy::change(std::string_view path, const net::CallContext& call, SharedBytes bytes,
                     Upstream::Done done) {
  Request request;
  if (!space_.whole() || !leases_.whole()) {
    if (const auto read = read_request(request, bytes, space_); !read)
      return done(Unexpected(read.error()));
    if (change_leased(call, request, done)) return;
    space_.enter(request);
    bytes = serialize(request);
  }
  upstream_.call(make_call(path, call, std::move(bytes)),
                 [this, done = std::move(done)](Result<SharedBytes> answer) mutable {
                   if (!answer) return done(std::move(answer));
                   done(leave<Response>(space_, *std::move(answer)));
                 });
}

template <class Request>
bool KvProxy::change_leased(const net::CallContext& call, const Request& request,
                            Upstream::Done& done) {
  // etcd's leasing proxies claim the keys that they cache under the prefix `leases_`. A LeasedWrite
  // revokes those claims before it writes. The result is false if the request needs no LeasedWrite.
  pb::RequestOp op = op_of(request);
  if (leases_.whole() || !LeasedWrite::changes(op)) return false;
  const Upstream::Call base_call = make_call("/etcdserverpb.KV/Txn", call, SharedBytes());
  const auto write = std::make_shared<LeasedWrite>(
      leases_,
      [this, base_call](pb::TxnRequest txn, LeasedWrite::Answer answer) {
        transact(base_call, std::move(txn), std::move(answer));
      },
      [this](Duration pause, std::function<void()> then) {
        thread_.post_at(clock_.now() + pause,
                        [alive = std::weak_ptr(alive_), then = std::move(then)] {
                          if (!alive.expired()) then();
                        });
      });
  write->start(std::move(op), [done = std::move(done)](Result<pb::ResponseOp> answer) mutable {
    if (!answer) return done(Unexpected(std::move(answer).error()));
    done(answer_in(*answer));
  });
  return true;
}

void KvProxy::transact(const Upstream::Call& base_call, pb::TxnRequest txn,
                       LeasedWrite::Answer answer) {
  space_.enter(txn);
  Upstream::Call call = base_call;
  call.request = serialize(txn);
  upstream_.call(
      std::move(call), [this, answer = std::move(answer)](Result<SharedBytes> got) mutable {
        if (!got) return answer(Unexpected(std::move(got).error()));
        pb::TxnResponse response;
        if (!parse(response, got->view())) {
          return answer(
              fail(Code::kInternal, "the proxy received a malformed Txn response from the member"));
        }
        space_.leave(response);
        answer(std::move(response));
      });
}

void KvProxy::show(MetricsText& out) const {
  out.gauge("etcd_grpc_proxy_cache_hits_total", "Total number of cache hits",
            static_cast<double>(hits_));
  out.gauge("etcd_grpc_proxy_cache_misses_total", "Total number of cache misses",
            static_cast<double>(misses_));
  out.gauge("etcd_grpc_proxy_cache_keys_total", "Total number of keys/ranges cached",
            static_cast<double>(cache_.size()));
}

}  // namespace truss::proxy
