#include "services/snapshot_stream.h"

#include <algorithm>
#include <span>
#include <thread>
#include <vector>

#include "codec/wire_write.h"
#include "truss/common/log_text.h"
#include "truss/snap/image.h"

namespace truss::api {
namespace {

constexpr std::size_t kPieceBytes = 32 * 1024;
constexpr std::size_t kSnapshotHighWater = 1u << 20;
constexpr std::size_t kMostUnhashed = 4u << 20;
// Then a writer that waits for this processor gets it, rather than at the next tick of the kernel.
constexpr std::size_t kPiecesAtOnce = 8;
/// The cost of reading, sending and hashing one burst. Admission runs it on the bulk executor.
constexpr Duration kBurstCost = std::chrono::milliseconds(16);
static_assert(server::cost_class(kBurstCost) == server::kCostClasses - 1);

// A message, and where in it the piece of the database is.
struct Piece {
  SharedBytes message;
  ByteView blob;
};

// Reads and sends on the bulk executor, hashes on another meanwhile.
// Lives on: the bulk executor, but for hash_; the StreamHandler callbacks only post.
class SnapshotStream final : public net::StreamHandler,
                             public std::enable_shared_from_this<SnapshotStream> {
 public:
  SnapshotStream(Context& context, server::Requester client, std::shared_ptr<StreamPort> port)
      : context_(context), client_(std::move(client)), port_(std::move(port)) {}

  void on_message(SharedBytes) override {
    if (!std::exchange(has_request_, true)) in_turn(&SnapshotStream::start);
  }
  void on_writable() override { post(&SnapshotStream::resume); }
  void on_done(const Error&) override { post(&SnapshotStream::close); }

 private:
  void post(void (SnapshotStream::*work)()) {
    context_.bulk.post([self = shared_from_this(), work] { ((*self).*work)(); });
  }

  /// Runs `work` when it is the client's turn among the long reads.
  void in_turn(void (SnapshotStream::*work)()) {
    context_.read_admission.run(
        client_, kBurstCost, 0,
        [self = shared_from_this(), work](Result<> turn) {
          if (turn) return ((*self).*work)();
          self->context_.bulk.post(
              [self, error = std::move(turn).error()] { self->finish(error); });
        },
        ReadAdmission::Placement::kSerialExecutor);
  }

  bool may_send() const {
    return remaining_ > 0 && unhashed_ < kMostUnhashed &&
           port_->queued_bytes() < context_.unsent_limit(kSnapshotHighWater);
  }

  bool awaits_disk() const { return context_.clock.now() < reader_->ready_at(); }

  void resume() {
    if (!reader_) return;
    if (remaining_ == 0 && unhashed_ == 0) return end();
    if (!may_send() || std::exchange(awaits_turn_, true)) return;
    if (!awaits_disk()) return in_turn(&SnapshotStream::pump);
    context_.bulk.post_at(reader_->ready_at(),
                          [self = shared_from_this()] { self->in_turn(&SnapshotStream::pump); });
  }

  void start() {
    if (closed_) return;
    auto reader = context_.server.maintenance().open_snapshot();
    if (!reader) return finish(std::move(reader).error());
    reader_ = *std::move(reader);
    reader_->track_unsent([port = port_] { return port->queued_bytes(); });
    total_ = remaining_ = reader_->size_bytes();
    if (context_.level() >= server::CompatLevel::k36) {
      version_ = context_.server.maintenance().status().storage_version;
    }
    log(LogLevel::kInfo, "sending database snapshot to client");
    pump();
  }

  void log(LogLevel level, std::string_view message) const {
    const std::string size = size_text(total_);
    const std::string took = duration_text(context_.clock.now() - start_);
    context_.logger.log(level, message, {{"total-bytes", total_}, {"size", size}, {"took", took}});
  }

  // One burst: other work of the executor may come between two.
  void pump() {
    awaits_turn_ = false;
    if (!reader_) return;
    std::vector<Piece> burst;
    while (may_send() && !awaits_disk()) {
      if (port_->cancelled()) return close();
      auto piece = next_piece();
      if (!piece) return finish(std::move(piece).error());
      port_->send(piece->message);
      unhashed_ += piece->blob.size();
      burst.push_back(*std::move(piece));
      if (burst.size() % kPiecesAtOnce == 0) std::this_thread::yield();
    }
    context_.read_admission.note_response(client_, port_->queued_bytes());
    burst.empty() ? resume() : hash(std::move(burst));
  }

  Result<Piece> next_piece() {
    const std::size_t size = std::min<std::uint64_t>(remaining_, kPieceBytes);
    remaining_ -= size;
    Piece piece;
    Result<std::size_t> got;
    piece.message = encode(size, [&](char* to) {
      piece.blob = {to, size};
      got = reader_->read(std::span(to, size));
    });
    if (got && *got == size) return piece;
    // A snapshot is requested from one member, and etcdctl would retry Unavailable forever.
    if (!got && got.error().code == Code::kCorruption)
      return fail(Code::kDataLoss, got.error().message);
    return got ? fail(Code::kInternal, "snapshot: unexpected end of the database file")
               : Unexpected(got.error());
  }

  template <class Fill>
  SharedBytes encode(std::size_t size, Fill&& fill) const {
    return wire::encode([&](auto& out) {
      out.number(2, remaining_);
      out.filled(3, size, fill);
      out.bytes(4, version_);
    });
  }

  void hash(std::vector<Piece> burst) {
    context_.hashes.post([self = shared_from_this(), burst = std::move(burst)] {
      std::size_t size = 0;
      for (const Piece& piece : burst) {
        self->hash_.update(piece.blob);
        size += piece.blob.size();
        if (size % (kPiecesAtOnce * kPieceBytes) == 0) std::this_thread::yield();
      }
      self->context_.bulk.post([self, size] {
        self->unhashed_ -= size;
        self->resume();
      });
    });
  }

  // All is read, sent and hashed.
  void end() {
    const snap::ImageHash hash = hash_.finish();
    port_->send(encode(hash.size(), [&](char* to) { std::ranges::copy(hash, to); }));
    log(LogLevel::kInfo, "successfully sent database snapshot to client");
    reader_.reset();
    finish({Code::kOk, ""});
  }
  void finish(Error status) {
    port_->finish(std::move(status));
    close();
  }
  void close() {
    closed_ = true;
    if (reader_)
      log(LogLevel::kWarn, "the transfer of a database snapshot to a client was interrupted");
    reader_.reset();
  }

  Context& context_;
  const server::Requester client_;
  std::shared_ptr<StreamPort> port_;
  std::unique_ptr<server::SnapshotReader> reader_;
  snap::ImageHasher hash_;  // hash executor; here again once nothing is unhashed
  const MonoTime start_ = context_.clock.now();
  std::uint64_t total_ = 0;
  std::uint64_t remaining_ = 0;
  std::size_t unhashed_ = 0;
  std::string version_;
  bool awaits_turn_ = false;
  bool closed_ = false;
  bool has_request_ = false;  // of the connection's thread
};

}  // namespace

std::shared_ptr<net::StreamHandler> open_snapshot_stream(Context& context,
                                                         const server::Requester& client,
                                                         std::shared_ptr<StreamPort> port) {
  return std::make_shared<SnapshotStream>(context, client, std::move(port));
}

}  // namespace truss::api
