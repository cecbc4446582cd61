#include "truss/test_support/server_process.h"

#include <signal.h>

#include <cstdlib>
#include <filesystem>
#include <mutex>
#include <set>

namespace truss::test_support {
namespace {

std::string loopback_address(int port) { return "127.0.0.1:" + std::to_string(port); }

std::string client_threads() {
  const char* const value = std::getenv("TRUSS_CLIENT_THREADS");
  return value == nullptr ? "3" : value;
}

}  // namespace

int unused_port() {
  // A port stays free until its server starts, so tool::free_port() could return it twice.
  static std::mutex mutex;
  static std::set<int> returned;
  const std::lock_guard lock(mutex);
  for (;;) {
    if (const int port = tool::free_port(); returned.insert(port).second) return port;
  }
}

bool is_truss(const std::string& program) {
  return std::filesystem::path(program).filename() == "member";
}

ServerProcess::ServerProcess(std::string name, std::string data_dir, std::string log)
    : name_(std::move(name)),
      data_dir_(std::move(data_dir)),
      log_(std::move(log)),
      peer_port_(unused_port()),
      client_address_(loopback_address(unused_port())),
      peer_address_(loopback_address(peer_port_)),
      advertised_port_(peer_port_) {}

Result<> ServerProcess::start(const std::string& program, const std::vector<std::string>& flags) {
  std::vector<std::string> command = {
      program,
      "--name=" + name_,
      "--data-dir=" + data_dir_,
      "--listen-client-urls=http://" + client_address_,
      "--advertise-client-urls=http://" + client_address_,
      "--listen-peer-urls=http://" + peer_address_,
      "--initial-advertise-peer-urls=http://" + loopback_address(advertised_port_),
      "--initial-cluster=" + (initial_cluster_.empty() ? cluster_entry() : initial_cluster_),
      existing_ ? "--initial-cluster-state=existing" : "--initial-cluster-state=new",
      "--logger=zap",
      "--log-outputs=stderr"};
  if (is_truss(program)) command.push_back("--client-threads=" + client_threads());
  command.insert(command.end(), flags.begin(), flags.end());
  return process_.start(command, log_);
}

std::optional<int> ServerProcess::stop(Duration timeout) {
  process_.signal(SIGTERM);
  const std::optional<int> status = process_.wait(timeout);
  process_.kill9();
  return status;
}

void ServerProcess::join(std::string initial_cluster, bool existing) {
  initial_cluster_ = std::move(initial_cluster);
  existing_ = existing;
}

std::string ServerProcess::cluster_entry() const {
  return name_ + "=http://" + loopback_address(advertised_port_);
}

}  // namespace truss::test_support
