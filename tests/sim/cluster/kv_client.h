#pragma once

#include <string>

#include "cluster.h"

namespace truss::simulator {

/// All keys of the workload are in this range.
inline constexpr const char* kFirstKey = "k";
inline constexpr const char* kEndOfKeys = "l";

/// Converts a stored record for the model. The model holds values in a short form: `17+500` stands
/// for that text followed by 500 bytes of padding. A value with wrong padding stays recognizable.
Record to_record(const mvcc::KeyValue& stored);

/// Sends key-value requests to members, and records them and their responses in the history.
class KvClient {
 public:
  KvClient(Cluster& cluster, std::string name) : cluster_(cluster), name_(std::move(name)) {}

  const std::string& name() const { return name_; }
  /// Returns a put of a value that no other request of the run writes.
  Step new_put(std::string key, int padding_bytes);
  /// Blocks the calling fiber for at most `timeout`.
  Result<Response> send(Host& host, const Request& request, Duration timeout);
  /// Sends a write and returns immediately. `done` runs on a thread of the member, and this object
  /// must live until then.
  void start_write(Host& host, const Request& request, server::ResponseCallback<Response> done);

 private:
  Operation& record_request(const Host& host, const Request& request);
  void record_result(Operation& operation, const Result<Response>& result);
  void propose(server::Server& server, const Request& request,
               server::ResponseCallback<Response> done);
  Result<Response> read(const Connection& connection, const Request& request, Duration timeout);
  Result<Response> write(const Connection& connection, const Request& request, Duration timeout);

  Cluster& cluster_;
  const std::string name_;
  const server::Requester requester_{.client = std::hash<std::string>()(name_) | 1};
  int values_ = 0;
};

}  // namespace truss::simulator
