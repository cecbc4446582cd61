#include <string>
#include <utility>

#include "routes.h"
#include "snapshot_arrival.h"
#include "truss/peer/snapshot_chunks.h"
#include "truss/peer/text.h"

/// Handles /raft/snapshot/chunks, the resumable snapshot transfer. A GET returns how many bytes of
/// a database image this member already has. A POST carries a header chunk and then the remaining
/// bytes. The SnapshotInbox keeps the partial file between connections, and its Turn is a token
/// that lets only the latest connection write. SnapshotArrival does the flow control and the
/// response.
namespace truss::peer {
namespace {

/// The HTTP status that tells the sender to query the received size and resume from there.
constexpr int kResumeStatus = 409;

/// Receives snapshot chunks from one connection.
///
/// Thread: files, unless stated otherwise.
class ChunkedSnapshot final : public std::enable_shared_from_this<ChunkedSnapshot> {
 public:
  ChunkedSnapshot(const ImplPtr& impl, net::HttpRequest request, net::HttpReply reply)
      : context_(*impl->context),
        arrival_(std::make_shared<SnapshotArrival>(impl, std::move(request), std::move(reply))),
        reader_(context_.options.max_snapshot_envelope_bytes) {}

  /// The inbox keeps the received part so that the transfer can resume. Thread: any.
  ~ChunkedSnapshot() {
    context_.files->post_at(context_.now() + context_.options.snapshot_keep,
                            [&context = context_] { context.inbox.drop_unused(); });
  }

  /// Thread: net.
  void take(ByteView piece, bool last) {
    if (!piece.empty()) {
      arrival_->queue(piece, [self = shared_from_this()](ByteView p) { self->receive(p); });
    }
    if (last) context_.files->post([self = shared_from_this()] { self->finish(); });
  }
  /// Called when the sender has stopped sending data. Thread: net.
  void stall() {
    context_.files->post(
        [self = shared_from_this()] { self->arrival_->refuse_with(kResumeStatus, "i/o timeout"); });
  }

 private:
  void receive(ByteView bytes) {
    if (!arrival_->begun()) arrival_->count_head(bytes.size());
    while (!bytes.empty() && !arrival_->refused()) {
      const auto chunk = reader_.receive(bytes);
      if (!chunk) return arrival_->refuse_with(kResumeStatus, chunk.error().message);
      if (!*chunk) return;
      if (turn_ == SnapshotInbox::Turn{}) {
        begin(**chunk);
      } else if (const auto done = context_.inbox.write(turn_, **chunk); !done) {
        refuse(done.error());
      }
    }
  }

  void begin(ByteView chunk) {
    auto head = read_snapshot_head(chunk);
    if (!head) {
      return arrival_->refuse_with(400,
                                   "failed to decode raft message (" + head.error().message + ")");
    }
    size_ = head->size_bytes;
    if (!arrival_->begin(head->message)) return;
    const auto turn = context_.inbox.begin(*head);
    if (!turn) return refuse(turn.error());
    turn_ = *turn;
  }

  void finish() {
    if (arrival_->refused()) return;
    if (turn_ == SnapshotInbox::Turn{}) return arrival_->refuse_with(400, "unexpected EOF");
    const auto path = arrival_->save(size_, [&] { return context_.inbox.finish(turn_); });
    if (!path) return refuse(path.error());
    arrival_->hand_over(*path, [&context = context_, turn = turn_](bool taken) {
      context.files->post([&context, turn, taken] { context.inbox.checked(turn, taken); });
    });
  }

  void refuse(const Error& why) {
    if (why.code == Code::kAborted) return arrival_->refuse_with(kResumeStatus, why.message);
    arrival_->refuse_with(500, "failed to save KV snapshot (" + why.message + ")");
  }

  Context& context_;
  const std::shared_ptr<SnapshotArrival> arrival_;
  SnapshotChunkReader reader_;
  SnapshotInbox::Turn turn_{};  // 0 until the header chunk has been accepted
  std::uint64_t size_ = 0;
};

/// Responds with the number of bytes of an image that this member has received.
void get_kept(const ImplPtr& impl, const net::HttpRequest& request, net::HttpReply reply) {
  const auto from = parse_id(request.header("x-server-from"));
  const auto image = parse_id(request.query_value("image"));
  if (!from || !image)
    return refuse(std::move(reply), 400, "invalid snapshot image ID or sender ID");
  Context& context = *impl->context;
  context.files->post([impl, &context, from = raft::NodeId(*from), image = *image,
                       reply = std::move(reply)]() mutable {
    const auto kept = context.inbox.kept(from, image);
    if (!kept) return refuse(std::move(reply), 503, kept.error().message);
    reply.send(200, {{"Content-Type", "text/plain; charset=utf-8"}}, std::to_string(*kept));
  });
}

void chunks(const ImplPtr& impl, net::HttpRequest request, net::HttpReply reply) {
  const Identity& who = impl->context->identity;
  if (request.method != "GET" && !check_method(request, reply, "POST")) return;
  // pass_gate() checks the sender's version and cluster ID, and responds with 412 on a mismatch.
  if (!pass_gate(request, reply, who, cluster_header(who))) return;
  if (request.method == "GET") return get_kept(impl, request, std::move(reply));
  auto incoming = std::make_shared<ChunkedSnapshot>(impl, std::move(request), reply);
  reply.on_body([incoming](ByteView piece, bool last) { incoming->take(piece, last); });
  reply.on_stall([incoming] { incoming->stall(); });
}

}  // namespace

void install_snapshot_chunks_route(net::Server& server, const ImplPtr& impl) {
  add_route(server, impl, {.path = kSnapshotChunksPath, .handler = {}, .stream_body = true},
            chunks);
}

}  // namespace truss::peer
