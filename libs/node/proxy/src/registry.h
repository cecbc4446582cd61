#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "keep_alives.h"
#include "shared_watches.h"
#include "truss/common/log.h"
#include "truss/proxy/grpc_proxy.h"

namespace truss::proxy {

/// The list of proxies that are registered in the cluster, including this one. Each proxy has a key
/// under a common prefix for as long as its lease is alive.
///
/// Lives on: the proxy's thread.
class Registry {
 public:
  /// All references must outlive this object.
  Registry(const GrpcProxyOptions& options, Upstream& upstream, const KeySpace& space,
           SharedWatches& shared_watches, KeepAlives& keep_alives, net::IoThread& thread,
           Clock& clock, Logger& logger);

  /// Registers this proxy in the cluster and starts watching for other proxies. Does nothing if
  /// --resolver-prefix is not set.
  void start();
  /// Deregisters this proxy. Calls `done` when the cluster has removed the entry or the request has
  /// failed.
  void stop(std::function<void()> done);

  struct Entry {
    std::string name;  ///< host name of the proxy
    std::string address;
  };
  /// Returns the registered proxies, indexed by their keys.
  const std::map<std::string, Entry>& entries() const { return entries_; }

 private:
  class Watch;

  /// Registration runs in three steps: enter() grants a lease, write() puts this proxy's key, and
  /// keep() renews the lease periodically. After any failure, enter_again() starts over.
  void enter();
  void write(std::int64_t lease);
  void keep(std::int64_t lease);
  void enter_again(const Error& why);
  /// watch() follows the prefix, and read() reloads `entries_` after each change.
  void watch();
  void read();
  Duration third_of_ttl() const {
    return Duration(std::chrono::seconds(options_.registration_ttl)) / 3;
  }
  void later(Duration after, std::function<void()> work);
  void call(std::string_view path, SharedBytes request, Upstream::Done done);

  const GrpcProxyOptions& options_;
  Upstream& upstream_;
  const KeySpace& space_;
  SharedWatches& shared_watches_;
  KeepAlives& keep_alives_;
  net::IoThread& thread_;
  Clock& clock_;
  Logger& logger_;
  std::int64_t lease_ = 0;
  std::shared_ptr<Watch> watch_;
  std::map<std::string, Entry> entries_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  ///< lets timers detect a stop
  bool stopped_ = false;
};

}  // namespace truss::proxy
