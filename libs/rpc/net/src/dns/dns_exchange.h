#pragma once

#include <ares.h>
#include <poll.h>

#include <optional>
#include <string>
#include <vector>

#include "dns/name_settings.h"
#include "truss/net/resolver.h"

namespace truss::net {

/// The values are the record types of the DNS protocol.
enum class RecordType : std::uint8_t { kA = 1, kPtr = 12, kAaaa = 28, kSrv = 33 };

/// One non-blocking query to one name server. c-ares implements the protocol, including the repeat
/// over TCP after a truncated response. Each exchange has its own channel and source port.
///
/// Thread: the resolver's.
class DnsExchange {
 public:
  DnsExchange(const DnsSettings& settings, const std::string& server, const std::string& name,
              RecordType type);
  ~DnsExchange();
  DnsExchange(const DnsExchange&) = delete;
  DnsExchange& operator=(const DnsExchange&) = delete;

  /// Returns the result, or nullopt while the query is pending. kNotFound means that the server
  /// denied the name or has no record of this type. Errors carry no prefix.
  const std::optional<NameRecords>& answer() const { return answer_; }
  /// Appends the sockets that a pending query is waiting on.
  void add_sockets(std::vector<pollfd>& out) const;
  /// Returns the time until a pending query times out.
  Duration time_left() const;
  /// Reads any response, and notices a timeout.
  void advance();

 private:
  int open(const DnsSettings& settings, const std::string& server);
  void finish(int status, const unsigned char* response, int size);

  const RecordType type_;
  ares_channel channel_ = nullptr;
  std::optional<NameRecords> answer_;
};

}  // namespace truss::net
