#pragma once

#include <list>
#include <memory>
#include <string>

#include "libs/node/server/wire_queries.h"
#include "scheduler.h"
#include "truss/disk/reserving_files.h"
#include "truss/server/server.h"

namespace truss::simulator {

class Cluster;
class Host;

/// A watch stream. The member's process owns it, so that it ends with the process.
struct Subscription {
  std::shared_ptr<mvcc::WatchQueue> queue;
  std::unique_ptr<mvcc::WatchStream> stream;
  bool has_responses = false;  ///< set when the queue stops being empty
};

/// One run of the member program, from its start to its exit. It assembles the production server,
/// disk reserve and `--rejoin` logic as cmd/member does, on simulated threads, disk and network.
class MemberProcess final : private Runtime, private Clock, private Process {
 public:
  enum class End : std::uint8_t { kNone, kKilled, kStopped, kRemoved, kFailed };

  MemberProcess(Cluster& cluster, Host& host);
  ~MemberProcess() override;

  bool alive() const { return end_ == End::kNone; }
  End end() const { return end_; }
  const std::string& error() const { return error_; }
  /// Returns null before the server has started and after the process has ended.
  server::Server* server() const { return alive() ? server_.get() : nullptr; }
  /// Whether the member has published itself and accepts clients.
  bool serving() const { return alive() && ready_ && !stop_requested_; }
  /// Counts the times that the member ended the streams of clients which require a leader.
  int leader_losses() const { return leader_losses_; }

  /// Sends SIGTERM.
  void request_stop() { stop_requested_ = true; }
  /// Ends the process immediately, even from within one of its own disk operations.
  void kill() { exit(End::kKilled, {}); }
  /// Runs code of the member on the calling fiber. The code must not block.
  void call(const std::function<void()>& body) { member_.call(body); }

  /// Requires server().
  std::weak_ptr<Subscription> subscribe(const mvcc::WatchRequest& request, std::size_t queue_limit);
  void unsubscribe(const std::weak_ptr<Subscription>& subscription);

 private:
  Clock& clock() override { return *this; }
  std::unique_ptr<Executor> make_executor(const std::string& name) override;
  MonoTime now() const override;
  WallTime wall() const override;
  [[noreturn]] void fatal(std::string_view why) override;

  Result<> run();
  Result<> start_server(server::Config config);
  void exit(End end, std::string error);
  void audit();
  void record_audited_events();

  Cluster& cluster_;
  Host& host_;
  End end_ = End::kNone;
  std::string error_;
  bool ready_ = false;
  bool removed_ = false;
  bool stop_requested_ = false;
  int leader_losses_ = 0;

  testing::SimMember member_;
  const std::unique_ptr<testing::SimFileSystem> mount_;
  disk::ReservingFiles files_;
  SeededRandom random_;
  server::testing::WireTransport transport_;
  server::testing::WireQueries queries_;
  std::unique_ptr<server::Server> server_;
  std::list<std::shared_ptr<Subscription>> subscriptions_;
  std::shared_ptr<Subscription> audited_;  ///< a watch on all keys, which feeds the history
  std::unique_ptr<Fiber> auditor_;
  std::unique_ptr<Fiber> main_;
};

}  // namespace truss::simulator
