#include <string>
#include <utility>

#include "routes.h"
#include "snapshot_arrival.h"
#include "truss/peer/snapshot_envelope.h"

// POST /raft/snapshot. Source: etcd rafthttp/http.go, snapshotHandler.
namespace truss::peer {
namespace {

/// One snapshot that comes in as etcd sends it. The envelope is read on the net thread, the
/// database goes to the files executor.
class WholeSnapshot final : public std::enable_shared_from_this<WholeSnapshot> {
 public:
  WholeSnapshot(const ImplPtr& impl, net::HttpRequest request, net::HttpReply reply)
      : context_(*impl->context),
        arrival_(std::make_shared<SnapshotArrival>(impl, std::move(request), std::move(reply))),
        envelope_(context_.options.max_snapshot_envelope_bytes) {}

  /// An unfinished file is removed, which may take its time.
  ~WholeSnapshot() {
    if (db_) context_.files->post([db = std::move(db_)]() mutable { db.reset(); });
  }

  /// Thread: net.
  void take(ByteView piece, bool last) {
    if (arrival_->refused()) return;
    got_any_ = got_any_ || !piece.empty();
    if (!arrival_->begun() && !take_envelope(piece)) {
      if (last) not_decoded(got_any_ ? "unexpected EOF" : "EOF");
      return;
    }
    if (!piece.empty()) {
      arrival_->queue(piece, [self = shared_from_this()](ByteView p) { self->write(p); });
    }
    if (last) context_.files->post([self = shared_from_this()] { self->finish(); });
  }

  /// The sender fell silent. Thread: net.
  void stall() {
    if (!arrival_->begun()) return not_decoded("i/o timeout");
    context_.files->post([self = shared_from_this()] {
      self->not_saved({Code::kDeadlineExceeded, "i/o timeout"});
    });
  }

 private:
  void not_decoded(const std::string& why) {
    arrival_->refuse_with(400, "failed to decode raft message (" + why + ")");
  }

  /// Returns: whether the message is there and fine.
  bool take_envelope(ByteView& piece) {
    arrival_->count_head(piece.size());
    auto message = envelope_.receive(piece);
    if (!message) {
      not_decoded(message.error().message);
      return false;
    }
    if (!*message) return false;
    if ((*message)->type != raft::MessageType::kSnap) {
      arrival_->refuse_with(400, "wrong raft message type");
      return false;
    }
    if (!arrival_->begin(std::move(**message))) return false;
    context_.files->post([self = shared_from_this()] { self->open(); });
    return true;
  }

  // Thread: files.

  void open() {
    auto db = context_.local->receive_db(std::nullopt);
    if (!db) return not_saved(db.error());
    db_ = std::move(*db);
  }

  void write(ByteView piece) {
    if (!db_) return not_saved(DefaultMember::no_data().error());
    if (const auto done = db_->write(piece); !done) not_saved(done.error());
  }

  void finish() {
    if (arrival_->refused()) return;
    if (!db_) return arrival_->hand_over_message();
    const auto path = arrival_->save(db_->size_bytes(), [&] {
      return db_->finish(arrival_->message().snapshot.metadata.index);
    });
    if (!path) return not_saved(path.error());
    db_.reset();
    context_.inbox.outdate(arrival_->message());
    arrival_->hand_over(*path, nullptr);
  }

  void not_saved(const Error& why) {
    db_.reset();
    arrival_->refuse_with(500, "failed to save KV snapshot (" + why.message + ")");
  }

  Context& context_;
  const std::shared_ptr<SnapshotArrival> arrival_;
  SnapshotEnvelopeReader envelope_;       ///< net thread
  bool got_any_ = false;                  ///< net thread
  std::unique_ptr<snap::DbReceiver> db_;  ///< files executor
};

void post_snapshot(const ImplPtr& impl, net::HttpRequest request, net::HttpReply reply) {
  if (!check_method(request, reply, "POST")) return;
  const Identity& who = impl->context->identity;
  if (!pass_gate(request, reply, who, cluster_header(who))) return;
  auto incoming = std::make_shared<WholeSnapshot>(impl, std::move(request), reply);
  reply.on_body([incoming](ByteView piece, bool last) { incoming->take(piece, last); });
  reply.on_stall([incoming] { incoming->stall(); });
}

}  // namespace

void install_snapshot_route(net::Server& server, const ImplPtr& impl) {
  add_route(server, impl, {.path = "/raft/snapshot", .handler = {}, .stream_body = true},
            post_snapshot);
}

}  // namespace truss::peer
