#include <future>

#include "router.h"
#include "truss/common/field_reader.h"

namespace truss::client {
namespace {

using SnapshotSink = std::function<Result<void>(const Client::SnapshotPiece&)>;

/// Decodes a SnapshotResponse without copying its blob.
Result<Client::SnapshotPiece> snapshot_piece(ByteView message) {
  Client::SnapshotPiece out;
  FieldReader in(message);
  while (in.next()) {
    if (in.field() == 2) out.remaining_bytes = in.uint64();
    if (in.field() == 3) out.bytes = in.bytes();
    if (in.field() == 4) out.version = in.bytes();
  }
  if (in.ok()) return out;
  return fail(Code::kInternal, "Snapshot: cannot decode the response of " +
                                   std::to_string(message.size()) + " bytes");
}

/// Passes the snapshot of one member to the sink.
class SnapshotStream final : public net::ClientStreamHandler,
                             public std::enable_shared_from_this<SnapshotStream> {
 public:
  explicit SnapshotStream(const SnapshotSink& sink) : sink_(sink) {}

  Result<std::uint64_t> download(Link& link, const net::Metadata& metadata) {
    auto ended = status_.get_future();
    auto stream = link.open("/etcdserverpb.Maintenance/Snapshot", shared_from_this(),
                            {metadata, std::nullopt});
    stream_ = stream;
    stream.send({});
    stream.half_close();
    const Error status = ended.get();
    if (status.code != Code::kOk) return Unexpected(status);
    return bytes_;
  }
  bool has_begun() const { return begun_; }

 private:
  /// An exception would end the process, because the sink runs on the client's thread.
  Result<> pass_to_sink(const Client::SnapshotPiece& piece) const {
    try {
      return sink_(piece);
    } catch (const std::exception& thrown) {
      return fail(Code::kAborted,
                  std::string("the snapshot's sink threw an exception: ") + thrown.what());
    }
  }

  void on_message(SharedBytes message) override {
    if (failure_) return;
    begun_ = true;
    const auto piece = snapshot_piece(message.view());
    const Result<void> taken = piece ? pass_to_sink(*piece) : Unexpected(piece.error());
    if (taken) {
      bytes_ += piece->bytes.size();
      return;
    }
    failure_ = taken.error();
    stream_.cancel();
  }

  void on_done(const Error& status, const net::Metadata&) override {
    status_.set_value(failure_.value_or(status));
  }

  const SnapshotSink& sink_;
  std::promise<Error> status_;
  net::ClientStream stream_;
  bool begun_ = false;
  std::uint64_t bytes_ = 0;
  std::optional<Error> failure_;
};

}  // namespace

Result<std::uint64_t> Client::snapshot(SnapshotSink sink) {
  if (!sink) return fail(Code::kInvalidArgument, "a snapshot needs a sink");
  TRUSS_ASSIGN(const auto router, Router::of(*this));
  TRUSS_ASSIGN(Router::Target * target, router->select());
  bool may_log_in = router->identity().has_user();
  for (std::size_t others = router->size() - 1;;) {
    const auto stream = std::make_shared<SnapshotStream>(sink);
    auto size = stream->download(target->link, router->identity().metadata());
    if (size || stream->has_begun()) return size;
    if (needs_login(size.error()) && std::exchange(may_log_in, false)) {
      TRUSS_TRY(router->log_in());
    } else if (is_transient(size.error()) && others-- > 0) {
      TRUSS_ASSIGN(target, router->select(target));
    } else {
      return size;
    }
  }
}

}  // namespace truss::client
