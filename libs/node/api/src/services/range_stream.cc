#include "services/range_stream.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <string>
#include <utility>

#include "codec/proto_bytes.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {
namespace {

namespace pb = etcdserverpb;

constexpr std::int64_t kFirstKeys = 10;
constexpr std::size_t kPauseAt = 1u << 20;  // bytes queued for the client

/// Rejects the options that Range supports but RangeStream does not.
Result<> check(const pb::RangeRequest& r) {
  const bool known = pb::RangeRequest::SortOrder_IsValid(r.sort_order()) &&
                     pb::RangeRequest::SortTarget_IsValid(r.sort_target());
  if (r.key().empty()) return {};  // KV/Range reports the empty key
  if (!known) return Unexpected(mvcc::errors::invalid_sort_option());
  const bool natural =
      r.sort_order() == pb::RangeRequest::NONE ||
      (r.sort_target() == pb::RangeRequest::KEY && r.sort_order() == pb::RangeRequest::ASCEND);
  if (!natural) {
    return fail(Code::kUnimplemented, "RangeStream does not support custom sort orders");
  }
  if (r.min_mod_revision() != 0 || r.max_mod_revision() != 0 || r.min_create_revision() != 0 ||
      r.max_create_revision() != 0) {
    return fail(Code::kUnimplemented, "RangeStream does not support revision filters");
  }
  return {};
}

/// Returns the key limit for the next chunk, so that a chunk is about as large as the maximum
/// request.
std::int64_t next_limit(std::int64_t limit, std::size_t bytes, std::size_t target_bytes) {
  if (bytes < target_bytes / 2)
    return limit > std::numeric_limits<std::int64_t>::max() / 2 ? limit : 2 * limit;
  return bytes > 2 * target_bytes ? std::max<std::int64_t>(1, limit / 2) : limit;
}

/// One RangeStream call. It fetches chunks with KV/Range and pauses while the client is not
/// reading.
/// Lives on: the read executor. The StreamHandler callbacks only post tasks to it.
class RangeStreamCall final : public net::StreamHandler,
                              public std::enable_shared_from_this<RangeStreamCall> {
 public:
  RangeStreamCall(const Context& context, const Method& range, CallInfo info,
                  std::shared_ptr<StreamPort> port)
      : context_(context), range_(range), info_(std::move(info)), port_(std::move(port)) {}

  void on_message(SharedBytes message) override {
    if (std::exchange(has_request_, true)) return;
    post([this, message = std::move(message)] { begin(message.view()); });
  }
  void on_writable() override {
    post([this] {
      if (std::exchange(paused_, false)) ask();
    });
  }
  void on_done(const Error&) override {
    post([this] { over_ = true; });
  }

 private:
  template <class Work>
  void post(Work work) {
    context_.reads.post([self = shared_from_this(), work = std::move(work)]() mutable {
      if (!self->over_) work();
    });
  }

  void begin(ByteView bytes) {
    request_ = parse<pb::RangeRequest>(bytes);
    if (auto valid = check(request_); !valid) return finish(std::move(valid).error());
    // A sort target without an order sorts ascending. Chunks follow the order of the keys, so
    // such a result is sent whole.
    if (request_.count_only() || request_.sort_target() != pb::RangeRequest::KEY)
      return call(request_, &RangeStreamCall::send_whole);
    request_.clear_sort_order();
    left_ = request_.limit() > 0 ? request_.limit() : std::numeric_limits<std::int64_t>::max();
    limit_ = std::min(kFirstKeys, left_);
    ask();
  }

  void ask() {
    request_.set_limit(limit_);
    call(request_, &RangeStreamCall::take);
  }

  void call(const pb::RangeRequest& request,
            void (RangeStreamCall::*then)(pb::RangeResponse, std::size_t)) {
    range_.unary(info_, serialize(request),
                 [self = shared_from_this(), then](Result<SharedBytes> answer) mutable {
                   self->post([self, then, answer = std::move(answer)]() mutable {
                     if (!answer) return self->finish(std::move(answer).error());
                     ((*self).*then)(parse<pb::RangeResponse>(answer->view()), answer->size());
                   });
                 });
  }

  void take(pb::RangeResponse chunk, std::size_t bytes) {
    if (header_.revision() == 0) header_ = chunk.header();
    const std::int64_t got = chunk.kvs_size();
    count_ += got;
    left_ -= got;
    if (!chunk.more()) return send_last(std::move(chunk));
    // Later chunks read the same revision, which is already applied, so they can be serializable.
    request_.set_key(chunk.kvs(chunk.kvs_size() - 1).key() + '\0');
    request_.set_revision(request_.revision() > 0 ? request_.revision() : header_.revision());
    request_.set_serializable(true);
    if (left_ == 0) return count_rest(std::move(chunk));
    chunk.clear_header();
    chunk.clear_more();
    chunk.clear_count();
    send(std::move(chunk));
    limit_ = std::min(left_, next_limit(limit_, bytes, context_.server.config().max_request_bytes));
    paused_ = port_->queued_bytes() >= context_.unsent_limit(kPauseAt);
    if (!paused_) ask();
  }

  /// Counts the keys beyond the limit, because the last chunk reports the total count.
  void count_rest(pb::RangeResponse chunk) {
    last_ = std::move(chunk);
    pb::RangeRequest rest = request_;
    rest.set_count_only(true);
    rest.clear_limit();
    call(rest, &RangeStreamCall::add_rest);
  }
  void add_rest(pb::RangeResponse rest, std::size_t /*bytes*/) {
    count_ += rest.count();
    send_last(std::move(last_));
  }

  void send_last(pb::RangeResponse chunk) {
    *chunk.mutable_header() = header_;
    chunk.set_count(count_);
    send_whole(std::move(chunk), 0);
  }

  void send_whole(pb::RangeResponse response, std::size_t /*bytes*/) {
    send(std::move(response));
    finish({Code::kOk, ""});
  }

  void send(pb::RangeResponse chunk) {
    pb::RangeStreamResponse response;
    *response.mutable_range_response() = std::move(chunk);
    port_->send(serialize(response));
  }

  void finish(Error status) {
    over_ = true;
    port_->finish(std::move(status));
  }

  const Context& context_;
  const Method& range_;
  const CallInfo info_;
  const std::shared_ptr<StreamPort> port_;
  pb::RangeRequest request_;  ///< request for the next chunk
  pb::ResponseHeader header_;
  pb::RangeResponse last_;
  std::int64_t limit_ = 0;  ///< key limit for the next chunk
  std::int64_t left_ = 0;   ///< keys that the client still wants
  std::int64_t count_ = 0;
  bool paused_ = false;
  bool over_ = false;
  bool has_request_ = false;  // of the connection's thread
};

}  // namespace

void register_range_stream(const Context& context, MethodTable& table) {
  table.add_stream("/etcdserverpb.KV/RangeStream",
                   [&context, &table](const CallInfo& info, std::shared_ptr<StreamPort> port) {
                     return std::make_shared<RangeStreamCall>(
                         context, *table.find("/etcdserverpb.KV/Range"), info, std::move(port));
                   });
}

}  // namespace truss::api
