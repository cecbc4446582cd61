#include "repair/database_donor.h"

/// Serves this member's records to a peer that repairs its database. The requester first pins a
/// state of the database, which keeps that state readable. It then reads chunks of records, and
/// finally releases the pin (see extensions/database.h). Each request takes the requester's pin out
/// of `pins_`, and respond() puts it back with a new expiry time.
namespace truss::server {
namespace {

constexpr int kMaxChunksPerListing = 8;
constexpr std::size_t kEnoughListedRecords = 16'384;

/// Checksums are small, so one response covers several chunks and saves their round trips.
Result<RecordChunk> read_checksums(DatabaseView& view, RecordQuery query) {
  RecordChunk listing{.next = query.from, .checksums = true};
  for (int i = 0; i < kMaxChunksPerListing; ++i) {
    auto chunk = view.read(query);
    if (!chunk || chunk->unavailable) {
      if (i == 0) return chunk;
      break;
    }
    for (auto& [key, value] : chunk->records) {
      listing.records.emplace_back(std::move(key), value_checksum(value));
    }
    query.from = listing.next = chunk->next;
    if (query.from >= query.end || listing.records.size() >= kEnoughListedRecords) break;
  }
  return listing;
}

}  // namespace

DatabaseDonor::DatabaseDonor(PeerRpcService& peer_rpc, const Environment& environment, DataDir dir)
    : executor_(peer_rpc.executor()),
      files_(environment.files),
      clock_(environment.runtime.clock()),
      dir_(std::move(dir)) {
  peer_rpc.handle(kDatabaseExtension, [this](const std::string& body, PeerRpcService::Reply reply) {
    serve(body, std::move(reply));
  });
}

void DatabaseDonor::attach(mvcc::Backend& backend, const mvcc::Store& store, const Health& health) {
  executor_.post([this, &backend, &store, &health] {
    backend_ = &backend;
    store_ = &store;
    health_ = &health;
    while (!pins_.empty()) release(pins_.begin()->first);
  });
}

bool DatabaseDonor::is_isolated() const {
  return health_ != nullptr ? health_->is_isolated() : exists(files_, dir_.divergent());
}

void DatabaseDonor::serve(const std::string& body, PeerRpcService::Reply reply) {
  auto request = decode_database_request(body);
  if (!request) return reply(Unexpected(request.error()));
  std::shared_ptr<DatabaseView> pinned = release(request->requester);
  if (request->kind == DatabaseRequest::Kind::kRelease) return reply(encode(DatabaseResponse()));
  if (is_isolated()) return reply(respond(*request, nullptr));
  if (request->kind == DatabaseRequest::Kind::kRead && pinned) {
    return reply(respond(*request, std::move(pinned)));
  }
  open_view([this, asked = *std::move(request), reply = std::move(reply)](auto view) mutable {
    reply(respond(asked, std::move(view)));
  });
}

void DatabaseDonor::open_view(absl::AnyInvocable<void(std::shared_ptr<DatabaseView>)> done) {
  if (backend_ == nullptr) {
    const auto views = DatabaseView::of_file(files_, dir_.db);
    return done(views.empty() ? nullptr : views.front());
  }
  DatabaseView::pin(*backend_, *store_, executor_,
                    [done = std::move(done)](auto view) mutable { done(view.value_or(nullptr)); });
}

Result<std::string> DatabaseDonor::respond(const DatabaseRequest& request,
                                           std::shared_ptr<DatabaseView> view) {
  if (!view || !view->has_checksums()) {
    // Without checksums, no record can be verified, so all are reported as unavailable.
    return encode(DatabaseResponse{.chunk = {true, BucketPosition::end()}});
  }
  const std::uint64_t requester = request.requester;
  release(requester);
  if (pins_.size() >= kMaxPins) release(pins_.begin()->first);
  pins_[requester] = {view, executor_.post_at(clock_.now() + kPinLifetime,
                                              [this, requester] { pins_.erase(requester); })};
  DatabaseResponse response{view->state()};
  if (request.kind == DatabaseRequest::Kind::kRead) {
    const RecordQuery& query = request.query;
    TRUSS_ASSIGN(response.chunk,
                 query.checksums ? read_checksums(*view, query) : view->read(query));
  }
  return encode(response);
}

std::shared_ptr<DatabaseView> DatabaseDonor::release(std::uint64_t requester) {
  auto pin = pins_.extract(requester);
  if (!pin) return nullptr;
  executor_.cancel(pin.mapped().expiry);
  return std::move(pin.mapped().view);
}

}  // namespace truss::server
