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
constexpr std::size_t kPauseAt = 1u << 20;  // bytes that wait for the client

/// What one Range can say and a stream of them can't.
Result<> check(const pb::RangeRequest& r) {
  const bool known = pb::RangeRequest::SortOrder_IsValid(r.sort_order()) &&
                     pb::RangeRequest::SortTarget_IsValid(r.sort_target());
  if (r.key().empty()) return {};  // KV/Range says what is wrong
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

/// How many keys to take next, so that a piece has about the size of a large request.
std::int64_t next_limit(std::int64_t limit, std::size_t bytes, std::size_t wanted) {
  if (bytes < wanted / 2)
    return limit > std::numeric_limits<std::int64_t>::max() / 2 ? limit : 2 * limit;
  return bytes > 2 * wanted ? std::max<std::int64_t>(1, limit / 2) : limit;
}

/// One call: asks KV/Range for one piece after the other, and waits while its client takes none.
/// Lives on: the read executor; StreamHandler's callbacks only post.
class RangeStreamCall final : public net::StreamHandler,
                              public std::enable_shared_from_this<RangeStreamCall> {
 public:
  RangeStreamCall(const Context& context, const Method& range, CallInfo info,
                  std::shared_ptr<StreamPort> port)
      : context_(context), range_(range), info_(std::move(info)), port_(std::move(port)) {}

  void on_message(SharedBytes message) override {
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
    if (auto fine = check(request_); !fine) return finish(std::move(fine).error());
    request_.clear_sort_order();
    request_.clear_sort_target();
    left_ = request_.limit() > 0 ? request_.limit() : std::numeric_limits<std::int64_t>::max();
    limit_ = std::min(kFirstKeys, left_);
    ask();
  }

  void ask() {
    if (!request_.count_only()) request_.set_limit(limit_);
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

  void take(pb::RangeResponse piece, std::size_t bytes) {
    if (header_.revision() == 0) header_ = piece.header();
    if (request_.count_only()) return send_last(std::move(piece));
    const std::int64_t got = piece.kvs_size();
    count_ += got;
    left_ -= got;
    if (!piece.more()) return send_last(std::move(piece));
    // What comes next is of the same revision, which every member has by now.
    request_.set_key(piece.kvs(piece.kvs_size() - 1).key() + '\0');
    request_.set_revision(request_.revision() > 0 ? request_.revision() : header_.revision());
    request_.set_serializable(true);
    if (left_ == 0) return count_rest(std::move(piece));
    piece.clear_header();
    piece.clear_more();
    piece.clear_count();
    send(std::move(piece));
    limit_ = std::min(left_, next_limit(limit_, bytes, context_.server.config().max_request_bytes));
    paused_ = port_->queued_bytes() >= context_.unsent_limit(kPauseAt);
    if (!paused_) ask();
  }

  /// The last piece says how many keys there are in all.
  void count_rest(pb::RangeResponse piece) {
    last_ = std::move(piece);
    pb::RangeRequest rest = request_;
    rest.set_count_only(true);
    rest.clear_limit();
    call(rest, &RangeStreamCall::add_rest);
  }
  void add_rest(pb::RangeResponse rest, std::size_t /*bytes*/) {
    count_ += rest.count();
    send_last(std::move(last_));
  }

  void send_last(pb::RangeResponse piece) {
    *piece.mutable_header() = header_;
    if (!request_.count_only()) piece.set_count(count_);
    send(std::move(piece));
    finish({Code::kOk, ""});
  }

  void send(pb::RangeResponse piece) {
    pb::RangeStreamResponse response;
    *response.mutable_range_response() = std::move(piece);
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
  pb::RangeRequest request_;  ///< for the next piece
  pb::ResponseHeader header_;
  pb::RangeResponse last_;
  std::int64_t limit_ = 0;  ///< keys of the next piece
  std::int64_t left_ = 0;   ///< keys that the client still wants
  std::int64_t count_ = 0;
  bool paused_ = false;
  bool over_ = false;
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
