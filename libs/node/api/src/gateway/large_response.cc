#include "gateway/large_response.h"

#include <memory>
#include <optional>

#include "gateway/gateway_json.h"
#include "gateway/json_pieces.h"

namespace truss::api {
namespace {

constexpr std::size_t kJsonPieceBytes = 128 << 10;
/// This is no less than the server's `stream_high_water`, so on_writable() follows every pause.
constexpr std::size_t kJsonHighWater = 1 << 20;

/// Sends one response in chunks. The HTTP exchange owns it through the on_writable() callback.
/// Lives on: its executor.
class LargeJsonResponse final : public std::enable_shared_from_this<LargeJsonResponse> {
 public:
  LargeJsonResponse(const Context& context, Executor& executor, JsonPieces pieces,
                    net::HttpReply reply)
      : context_(context), executor_(executor), pieces_(std::move(pieces)), reply_(reply) {}

  /// Thread: any.
  void resume() {
    executor_.post([self = shared_from_this()] { self->send_piece(); });
  }

 private:
  /// Sends one piece per task, so that other calls on the executor get their turns.
  void send_piece() {
    if (!pieces_ || reply_.queued_bytes() >= context_.unsent_limit(kJsonHighWater)) return;
    if (reply_.closed()) return abort();
    const auto piece = pieces_->next(kJsonPieceBytes);
    if (!piece) return abort();
    reply_.write(*piece);
    if (!pieces_->done()) return resume();
    pieces_.reset();
    reply_.end();
  }

  void abort() {
    pieces_.reset();
    reply_.abort();
  }

  const Context& context_;
  Executor& executor_;
  std::optional<JsonPieces> pieces_;  ///< nullopt after the end
  net::HttpReply reply_;
};

}  // namespace

void send_large_json(const Context& context, Executor& executor, const Method& method,
                     SharedBytes response, net::Metadata headers, net::HttpReply reply) {
  const auto sender = std::make_shared<LargeJsonResponse>(
      context, executor,
      JsonPieces(*method.response, std::move(response), dialect_of(context.level())), reply);
  reply.begin(200, std::move(headers));
  reply.on_writable([sender] { sender->resume(); });
  sender->resume();
}

}  // namespace truss::api
