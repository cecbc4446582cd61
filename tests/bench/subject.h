#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/test_support/server_process.h"

namespace truss::bench {

/// How to start a server that takes etcd's flags.
struct SubjectSpec {
  std::string name;                ///< `member`, `etcd`
  std::string program;             ///< path
  std::vector<std::string> flags;  ///< beyond those every subject gets
  /// Clients' load comes by TLS: a folder with server.pem, server.key and ca.pem, which signed the
  /// clients' certificates. Empty: plain.
  std::string tls_folder = {};
};

/// What a process has used so far.
struct Usage {
  double cpu_seconds = 0;
  std::int64_t rss_anon_kib = 0;
  std::int64_t rss_file_kib = 0;
  std::int64_t wal_fsyncs = 0;
};

/// One running server on free loopback ports, with its data in a fresh folder below `folder`.
class Subject {
 public:
  /// `seat`: its name in its cluster, and of its folder.
  Subject(SubjectSpec spec, std::string folder, std::string seat = "bench");
  ~Subject();  ///< stop(), and removes the data
  Subject(const Subject&) = delete;
  Subject& operator=(const Subject&) = delete;

  /// Starts it and waits until /health says yes. Errors: kUnavailable with the end of its log.
  Result<void> start();
  /// The two halves of start(), for members that wait for each other.
  Result<void> launch();
  Result<void> wait_until_up();
  /// Members of its cluster, `name=url,…`, and whether that runs already; alone if not called.
  void join(std::string initial_cluster, bool existing = false) {
    process_.join(std::move(initial_cluster), existing);
  }
  /// `name=url`, this member's part of it. The ports are chosen by now.
  std::string seat_and_url() const { return process_.cluster_entry(); }
  /// Peers find it at this port of loopback: a proxy's.
  void advertise_peer(int port) { process_.advertise_peer_port(port); }
  /// SIGTERM, and SIGKILL after ten seconds.
  void stop();
  const std::string& address() const { return process_.client_address(); }
  /// Where load goes: the address, or `https://` and another.
  std::string load_address() const;
  const std::string& peer_address() const { return process_.peer_address(); }
  const std::string& data() const { return data_; }
  pid_t pid() const { return process_.pid(); }
  const std::string& name() const { return spec_.name; }
  /// Errors: kUnavailable if it has died or /metrics doesn't answer.
  Result<Usage> usage() const;

 private:
  std::string log_tail() const;
  std::vector<std::string> flags() const;

  SubjectSpec spec_;
  std::string data_;
  std::string tls_address_;
  test_support::ServerProcess process_;
};

/// Seconds that all processors of the machine together were busy since boot.
double machine_busy_seconds();
/// Seconds of processor that this process has used.
double own_cpu_seconds();

/// Body of a plain HTTP GET. Errors: kUnavailable.
Result<std::string> http_get(const std::string& address, const std::string& path);

}  // namespace truss::bench
