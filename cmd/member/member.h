#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <thread>

#include "early_peer_port.h"
#include "member_tls.h"
#include "options.h"
#include "profiles.h"
#include "sd_notify.h"
#include "signals.h"
#include "truss/api/api.h"
#include "truss/auth/make_tokens.h"
#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/common/input_files.h"
#include "truss/common/log.h"
#include "truss/common/process.h"
#include "truss/common/random.h"
#include "truss/disk/deletion_check.h"
#include "truss/disk/gradual_removal.h"
#include "truss/disk/pinned_directories.h"
#include "truss/disk/reserving_files.h"
#include "truss/net/io_thread.h"
#include "truss/net/server.h"
#include "truss/peer/address_check.h"
#include "truss/peer/queries.h"
#include "truss/peer/transport.h"
#include "truss/rejoin/rejoin.h"
#include "truss/server/naming_logger.h"
#include "truss/server/server.h"
#include "truss/ui/ui.h"

namespace truss::member {

/// A running member: every long-lived object, in start order.
struct Member {
  /// `restarted`: this process has run a member before. Errors: one line, for the log.
  static Result<std::unique_ptr<Member>> start(Options options, bool restarted, InputFiles& inputs,
                                               Logger& logger);
  /// Stops in the reverse order. Clients get a few hundred milliseconds to finish.
  ~Member();

  Options options;
  server::NamingLogger logger;
  ThreadRuntime runtime;
  InputFiles& inputs;  ///< reads certificates, keys and passwords; outlives this object
  PosixFileSystem files;
  disk::GradualRemoval gradual_removal{files, runtime};
  disk::DeletionCheck deletion_check;
  disk::PinnedDirectories pinned_directories{gradual_removal};
  disk::PosixVolumes volumes;
  /// Only the WAL and the database use the disk reserve.
  disk::ReservingFiles data_files{
      pinned_directories, volumes,
      [] { std::this_thread::sleep_for(std::chrono::milliseconds(50)); }, &runtime};
  SystemProcess process;
  SeededRandom random{entropy64()};
  MemberTls tls{inputs, runtime, logger};

  std::mutex client_port_mutex;      ///< guards the next field; both outlive the peer thread
  bool client_port_settled = false;  ///< the client port has been opened, or never will be

  net::IoThread peer_thread{"peer", runtime.clock(), &runtime.turns()};
  net::IoThread snapshot_thread{"snapshot-out", runtime.clock()};  ///< databases to peers
  peer::Transport peers;  ///< what the server sends to peers, and they to it
  peer::Queries queries{peer_thread, runtime, [this] { return tls.peer_calls(); },
                        options.peer_local_address, peers.url_choice()};
  rejoin::Rejoin rejoin{
      options.server,
      {files, runtime.clock(), logger, queries, peer_thread,
       [this](const auto& urls, cluster::ClusterId id) { return connect_to_rejoin(urls, id); },
       sleep_unless_stopped}};

  // Ports are bound before any data is touched, and served when the member is ready.
  peer::AddressCheck peer_addresses{runtime};  ///< whether peers call from where they should
  std::unique_ptr<net::Server> peer_listeners;
  std::unique_ptr<net::Server> client_listeners;
  std::unique_ptr<net::Server> metrics_listeners;
  EarlyPeerPort early_peer_port{peer_listeners, [this] { return bind_peers(); }};
  std::unique_ptr<auth::TokenProvider> tokens;  ///< of users who logged in
  /// `api` once it exists, for the server's threads. The server stops before `api` is destroyed.
  std::atomic<const api::Api*> started_api{nullptr};
  std::unique_ptr<server::Server> server;
  std::unique_ptr<api::Api> api;
  std::unique_ptr<ui::Ui> ui;
  std::unique_ptr<Profiles> profiles;  ///< null: not served
  std::unique_ptr<Watchdog> watchdog;  ///< null: systemd doesn't ask for one
  std::atomic<bool> removed{false};    ///< from the cluster, for good
  /// The member has stopped itself, and must be started again without its database.
  std::atomic<bool> discards_database{false};

 private:
  Member(Options given, InputFiles& input_files, Logger& log);
  Result<> bind();
  Result<> bind_peers();
  /// Does the steps that can fail without any change to the data directory or the cluster.
  Result<> claim_resources();
  /// Until the server has started, this also checks that the peer's database fits on the disk.
  Result<std::unique_ptr<rejoin::MembershipClient>> connect_to_rejoin(
      const std::vector<std::string>& urls, cluster::ClusterId id);
  Result<> start_server();
  void install_ui();
  /// Does what comes before the first client.
  void prepare();
  void serve();
  void open_client_port_early();
  void log_doors();
  void start_watchdog(Watchdog::Probe probe);
};

}  // namespace truss::member
