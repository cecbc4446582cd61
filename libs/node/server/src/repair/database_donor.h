#pragma once

#include <map>
#include <memory>
#include <string>

#include "health/health.h"
#include "truss/recovery/database_view.h"
#include "truss/recovery/peer_rpc_service.h"
#include "truss/server/server.h"

namespace truss::server {

/// Serves this member's verified records to peers that repair their databases. Until attach() it
/// reads the file directly, so it also works while this member cannot start. A member whose data
/// differs from the majority's reports all records as unavailable.
///
/// Lives on: the executor of the PeerRpcService.
class DatabaseDonor {
 public:
  /// A pinned state keeps its pages from being reused, so an abandoned one is released.
  static constexpr Duration kPinLifetime = std::chrono::seconds(60);
  static constexpr std::size_t kMaxPins = 16;

  DatabaseDonor(PeerRpcService& peer_rpc, const Environment& environment, DataDir dir);

  /// From now on, the records come from the open store. Thread: any.
  void attach(mvcc::Backend& backend, const mvcc::Store& store, const Health& health);

 private:
  struct Pin {
    std::shared_ptr<DatabaseView> view;
    TimerId expiry = TimerId::kNone;
  };

  bool is_isolated() const;
  void serve(const std::string& body, PeerRpcService::Reply reply);
  /// `done` gets null if no state of the database is usable.
  void open_view(absl::AnyInvocable<void(std::shared_ptr<DatabaseView>)> done);
  Result<std::string> respond(const DatabaseRequest& request, std::shared_ptr<DatabaseView> view);
  std::shared_ptr<DatabaseView> release(std::uint64_t requester);

  Executor& executor_;
  FileSystem& files_;
  Clock& clock_;
  const DataDir dir_;
  mvcc::Backend* backend_ = nullptr;
  const mvcc::Store* store_ = nullptr;
  const Health* health_ = nullptr;
  std::map<std::uint64_t, Pin> pins_;
};

}  // namespace truss::server
