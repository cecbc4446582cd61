#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/tool/child_process.h"

namespace truss::test_support {

/// Returns a free loopback port that this function has not returned before. Thread: any.
int unused_port();

/// Whether `program` is Truss rather than etcd. The file name decides.
bool is_truss(const std::string& program);

/// A Truss or etcd server on loopback ports of its own. It can be started many times, with either
/// program, on the same data directory. The destructor kills it.
///
/// Thread: one. The kernel kills the server when the thread that started it exits.
class ServerProcess {
 public:
  /// The output of every start is appended to the file `log`.
  ServerProcess(std::string name, std::string data_dir, std::string log);

  /// Starts the server and returns immediately. `flags` override the launcher's own flags. Truss
  /// gets TRUSS_CLIENT_THREADS client threads (default 3), as on a machine with many cores.
  /// Errors: kNotFound if the program does not exist, I/O.
  Result<> start(const std::string& program, const std::vector<std::string>& flags);
  /// Sends SIGTERM and returns the exit status as a shell reports it. If the server still runs
  /// after `timeout`, kills it and returns nullopt.
  std::optional<int> stop(Duration timeout);
  void kill9() { process_.kill9(); }
  void signal(int number) { process_.signal(number); }
  bool alive() { return process_.alive(); }
  pid_t pid() const { return process_.pid(); }

  /// Sets --initial-cluster, and whether that cluster already runs. By default the server is alone.
  void join(std::string initial_cluster, bool existing = false);
  /// Makes peers connect to this loopback port, where a proxy listens, instead of peer_port().
  void advertise_peer_port(int port) { advertised_port_ = port; }
  /// Returns `name=url`, this server's part of --initial-cluster.
  std::string cluster_entry() const;

  const std::string& client_address() const { return client_address_; }
  const std::string& peer_address() const { return peer_address_; }
  int peer_port() const { return peer_port_; }
  const std::string& log() const { return log_; }

 private:
  const std::string name_;
  const std::string data_dir_;
  const std::string log_;
  const int peer_port_;
  const std::string client_address_;
  const std::string peer_address_;
  int advertised_port_;
  std::string initial_cluster_;
  bool existing_ = false;
  tool::ChildProcess process_;
};

}  // namespace truss::test_support
