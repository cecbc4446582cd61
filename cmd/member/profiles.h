#pragma once

#include <memory>

#include "truss/common/executor.h"
#include "truss/net/server.h"

namespace truss::member {

/// Serves /debug/pprof/ for `--enable-pprof`: a CPU profile and symbol names for `go tool pprof`,
/// and thread and memory statistics as text.
///
/// Thread: the owner's thread; requests arrive on network threads.
class Profiles {
 public:
  explicit Profiles(Runtime& runtime);
  /// Must run before the servers that this object is installed on are destroyed.
  ~Profiles();
  Profiles(const Profiles&) = delete;
  Profiles& operator=(const Profiles&) = delete;

  void install(net::Server& server);

 private:
  void answer(const net::HttpRequest& request, net::HttpReply reply);
  void sample(const net::HttpRequest& request, const net::HttpReply& reply);

  Clock& clock_;
  std::unique_ptr<Executor> loop_;
};

}  // namespace truss::member
