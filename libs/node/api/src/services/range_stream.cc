#include "services/range_stream.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "codec/proto_bytes.h"
#include "codec/wire_peek.h"
#include "codec/wire_write.h"
#include "truss/mvcc/cost.h"
#include "truss/proto/rpc.pb.h"

namespace truss::api {
namespace {

namespace pb = etcdserverpb;

/// The key limit of the first chunk. It doubles for each later one, as far as the bytes allow.
constexpr std::int64_t kFirstKeys = 10;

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

/// The fields of an encoded RangeResponse. The views point into it.
struct RangeFields {
  explicit RangeFields(ByteView response) {
    for (PbReader in(response); in.next();) {
      if (in.field() == 1) header = in.bytes();
      if (in.field() == 2) kvs.push_back(in.bytes());
      if (in.field() == 3) more = in.varint() != 0;
      if (in.field() == 4) count = static_cast<std::int64_t>(in.varint());
    }
  }
  ByteView header;
  std::vector<ByteView> kvs;
  bool more = false;
  std::int64_t count = 0;
};

/// One RangeStream call. It fetches chunks with KV/Range and pauses while the client is not
/// reading.
/// For each chunk, ask() starts the read, take() encodes the result, and send() sends it.
/// Lives on: Context::calls. The StreamHandler callbacks only post tasks to it. A chunk is
/// encoded on the thread that has read it, while that read still holds its admission.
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
    context_.calls.post([self = shared_from_this(), work = std::move(work)]() mutable {
      if (!self->over_) work();
    });
  }

  void begin(ByteView bytes) {
    request_ = parse<pb::RangeRequest>(bytes);
    if (auto valid = check(request_); !valid) return finish(std::move(valid).error());
    // A sort target without an order sorts ascending. Chunks follow the order of the keys, so
    // such a result is sent whole.
    whole_ = request_.count_only() || request_.sort_target() != pb::RangeRequest::KEY;
    if (!whole_) {
      request_.clear_sort_order();
      left_ = request_.limit() > 0 ? request_.limit() : std::numeric_limits<std::int64_t>::max();
      limit_chunk(kFirstKeys);
    }
    ask();
  }

  void ask() {
    range_.unary(info_, serialize(request_),
                 [self = shared_from_this()](Result<SharedBytes> answer) {
                   self->post([self, chunk = answer.transform([&](const SharedBytes& response) {
                     return self->take(response.view());
                   })]() mutable {
                     chunk ? self->send(*std::move(chunk)) : self->finish(std::move(chunk).error());
                   });
                 });
  }

  struct Chunk {
    SharedBytes message;
    bool last;
  };

  /// Returns the message for a response of KV/Range, and prepares the next request. Only the last
  /// chunk has the header and the count, which are those of the first response.
  Chunk take(ByteView response) {
    const RangeFields fields(response);
    if (header_.empty()) {
      header_ = fields.header;
      count_ = fields.count;
    }
    left_ -= std::ssize(fields.kvs);
    const bool last = whole_ || !fields.more || left_ == 0;
    if (!last) continue_after(peek_text(fields.kvs.back(), 1));
    const auto put_chunk = [&](auto& out) {
      if (last) out.element(1, header_);
      for (const ByteView kv : fields.kvs) out.element(2, kv);
      out.flag(3, last && fields.more);
      if (last) out.number(4, count_);
    };
    return {wire::encode([&](auto& out) { out.message(1, put_chunk); }), last};
  }

  /// Later chunks read the same revision, which is already applied, so they can be serializable.
  void continue_after(ByteView key) {
    request_.set_key(std::string(key) + '\0');
    // Field 3 of the response header is its revision.
    if (request_.revision() <= 0) request_.set_revision(peek_number(header_, 3));
    request_.set_serializable(true);
    limit_chunk(2 * request_.limit());
  }

  /// Limits the next chunk to at most `keys` keys. As in etcd, it is about as large as the maximum
  /// request, if the memory allows that. The index knows the sizes of the values, so only a chunk
  /// of one key can be larger.
  void limit_chunk(std::int64_t keys) {
    const std::size_t max_bytes = context_.unsent_limit(context_.server.config().max_request_bytes);
    mvcc::RangeRequest range{.key = request_.key(), .range_end = request_.range_end()};
    range.revision = request_.revision();
    range.keys_only = request_.keys_only();
    for (range.limit = std::min(keys, left_); range.limit > 1; range.limit /= 2) {
      const mvcc::Cost cost = mvcc::estimate_cost(context_.server.store(), range);
      if (std::cmp_less_equal(cost.bytes_returned, max_bytes)) break;
    }
    request_.set_limit(range.limit);
  }

  void send(Chunk chunk) {
    port_->send(std::move(chunk.message));
    if (chunk.last) return finish({Code::kOk, ""});
    // Chunks grow, so the next one waits until the client has received nearly all of this one.
    paused_ = port_->queued_bytes() >= kUnsentWhenShort;
    if (!paused_) ask();
  }

  void finish(Error status) {
    over_ = true;
    port_->finish(std::move(status));
  }

  const Context& context_;
  const Method& range_;
  const CallInfo info_;
  const std::shared_ptr<StreamPort> port_;
  // While a read is running, only its thread uses these five fields.
  pb::RangeRequest request_;  ///< request for the next chunk
  std::string header_;        ///< an encoded ResponseHeader
  std::int64_t left_ = 0;     ///< keys that the client still wants
  std::int64_t count_ = 0;
  bool whole_ = false;  ///< the result is sent as one chunk

  bool paused_ = false;       ///< the next read waits for on_writable()
  bool over_ = false;         ///< the call has ended
  bool has_request_ = false;  // used only on the connection's thread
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
