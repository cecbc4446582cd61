#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>
#include <absl/strings/string_view.h>

#include <atomic>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "truss/net/call.h"
#include "truss/net/http.h"
#include "truss/net/memory_account.h"

namespace truss::net {

/// One gRPC method: exactly one of the two is set.
struct Method {
  UnaryHandler unary;
  StreamFactory stream;
};

/// What a server serves. Filled before start(), then only read.
///
/// Thread: any, once filled.
class ServiceTable {
 public:
  void add_method(std::string path, Method method);
  void add_route(HttpRoute route);
  void set_filter(HttpFilter filter) { filter_ = std::move(filter); }
  void set_memory_account(std::shared_ptr<MemoryAccount> account) { memory_ = std::move(account); }
  void set_redirect_status(int status) { redirect_status_ = status; }

  /// Null if there is no such method; then unknown_method_text says why.
  const Method* find_method(std::string_view path) const;
  /// grpc-go's text: `unknown method M for service S`, `unknown service S` or
  /// `malformed method name: "P"`.
  std::string unknown_method_text(std::string_view path) const;
  /// The exact path, else the longest subtree it is in; null if none.
  const HttpRoute* find_route(std::string_view path) const;
  /// Where Go's mux sends a path that is not clean, or is a subtree's without its last slash; empty
  /// if it stays.
  std::string moved_path(std::string_view path) const;
  int redirect_status() const { return redirect_status_; }
  const HttpFilter& filter() const { return filter_; }
  /// What the connections that are served from here have borrowed, see RequestAccount.
  std::atomic<std::size_t>& lent_bytes() const { return *lent_bytes_; }
  /// Returns null if the memory of clients is not limited.
  const std::shared_ptr<MemoryAccount>& memory() const { return memory_; }

 private:
  absl::flat_hash_map<std::string, Method> methods_;
  absl::flat_hash_set<std::string> services_;
  std::vector<HttpRoute> routes_;  ///< longest path first
  HttpFilter filter_;
  std::shared_ptr<MemoryAccount> memory_;
  std::shared_ptr<std::atomic<std::size_t>> lent_bytes_ =
      std::make_shared<std::atomic<std::size_t>>(0);
  int redirect_status_ = 301;
};

}  // namespace truss::net
