#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "settings.h"
#include "truss/api/api.h"
#include "truss/common/log.h"
#include "truss/net/server.h"
#include "truss/net/tls.h"
#include "truss/rejoin/membership_client.h"
#include "truss/server/config.h"

namespace truss::member {

/// The TLS settings from the flags. The file names of self-signed certificates are filled in later.
struct TlsSettings {
  net::TlsOptions peers;       ///< for connections from other members
  net::TlsOptions peer_calls;  ///< for connections to other members
  /// Whether a peer's certificate must be valid for the address that it connects from.
  bool check_peer_addresses = true;
  bool auto_clients = false;
  bool auto_peers = false;
  std::uint64_t self_signed_years = 1;
};

/// Everything a member is started with.
struct Options {
  server::Config server;
  api::Options api;
  net::ServerOptions net;
  net::TlsOptions client_tls;  ///< of https URLs for clients and metrics
  TlsSettings tls;
  bool rejoin = false;  ///< replace this member automatically if it has lost its data
  rejoin::Credentials rejoin_credentials;
  std::size_t client_threads = 0;        ///< 0: by the number of processors
  std::uint64_t snapshot_send_rate = 0;  ///< bytes a second to one peer; 0: no limit
  /// Whether the member's memory limit is within its container's, so that it shows what is spare.
  bool knows_spare_memory = false;
  Duration raft_read_timeout = std::chrono::seconds(5);   ///< longest silence of a peer
  Duration raft_write_timeout = std::chrono::seconds(5);  ///< ... while it takes nothing
  std::string peer_local_address;  ///< to call peers from; empty: the kernel chooses
  bool socket_reuse_port = false;  ///< with other processes that want it, too
  bool memory_mlock = false;       ///< keep what is used in memory
  bool enable_pprof = false;       ///< serve /debug/pprof/
  /// Defragment before serving, if that frees so much; 0: never.
  std::uint64_t bootstrap_defrag_threshold_bytes = 0;
  std::vector<std::string> listen_peer_urls;
  std::vector<std::string> listen_client_urls;
  std::vector<std::string> listen_client_http_urls;
  std::vector<std::string> listen_metrics_urls;
  bool enable_ui = false;  ///< the page /ui where clients are served, too
  LogLevel log_level = LogLevel::kInfo;
  std::vector<std::string> log_outputs;
  std::string audit_log_file;
  LogRotation audit_log_rotation;
  std::vector<Warning> warnings;

  /// Of gRPC, plain HTTP and metrics.
  std::vector<std::string> all_client_urls() const;
  /// The command line, including its passwords. It is empty if it must not run a second time.
  std::vector<std::string> restart_command;
};

/// Turns settings into options, with etcd's validation. Exit: code 1 and one line.
std::variant<Options, Exit> make_options(Settings settings);

}  // namespace truss::member
