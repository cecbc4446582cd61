#pragma once

#include <ares.h>
#include <poll.h>

#include <optional>
#include <string>
#include <vector>

#include "truss/net/resolver.h"

namespace truss::net {

/// One non-blocking DNS query. Each query has its own c-ares channel, so it uses the current
/// /etc/resolv.conf, has its own source port, and can be canceled independently.
///
/// Thread: the resolver's.
class Lookup {
 public:
  /// Starts the query. A name found in /etc/hosts is resolved before the constructor returns.
  Lookup(LookupKind kind, std::string name, const std::string& name_servers);
  ~Lookup();
  Lookup(const Lookup&) = delete;
  Lookup& operator=(const Lookup&) = delete;

  /// Returns the result, or nullopt while the query is pending. Call the other methods only while
  /// it is pending.
  const std::optional<NameRecords>& answer() const { return answer_; }
  /// Returns the sockets that the query is waiting on.
  std::vector<pollfd> sockets() const;
  /// Returns the time until the query must be retransmitted.
  Duration time_until_retry() const;
  /// Reads any responses, and retransmits the query if it has timed out.
  void advance();

 private:
  int open(const std::string& name_servers);
  void ask_addresses();
  void ask_names();
  void ask_services();
  void finish(int status, std::vector<NameRecord> records = {});

  const std::string name_;
  ares_channel channel_ = nullptr;
  std::optional<NameRecords> answer_;
};

}  // namespace truss::net
