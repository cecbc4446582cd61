#pragma once

#include <ares.h>

#include <asio/io_context.hpp>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "dns/name_settings.h"
#include "truss/net/resolver.h"

namespace truss::net {

/// The values are the record types of the DNS protocol.
enum class RecordType : std::uint8_t { kA = 1, kPtr = 12, kAaaa = 28, kSrv = 33 };

/// Where exchanges wait for their sockets. It must outlive them.
struct DnsLoop {
  asio::io_context context{1};
  /// Runs after an exchange has processed a socket event. It may destroy the exchange.
  std::function<void()> on_progress;
};

/// One non-blocking query to one name server. c-ares implements the protocol, including the repeat
/// over TCP after a truncated response. Each exchange has its own channel and source port.
///
/// Thread: the resolver's.
class DnsExchange {
 public:
  DnsExchange(DnsLoop& loop, const DnsSettings& settings, const std::string& server,
              const std::string& name, RecordType type);
  ~DnsExchange();
  DnsExchange(const DnsExchange&) = delete;
  DnsExchange& operator=(const DnsExchange&) = delete;

  /// Returns the result, or nullopt while the query is pending. kNotFound means that the server
  /// denied the name or has no record of this type. Errors carry no prefix.
  const std::optional<NameRecords>& answer() const { return answer_; }
  /// Returns the time until a pending query times out.
  Duration time_left() const;
  /// Notices a timeout.
  void advance();

 private:
  struct WatchedSocket;

  void watch(ares_socket_t descriptor, bool read, bool write);
  void await(const std::shared_ptr<WatchedSocket>& socket, bool write);
  int open(const DnsSettings& settings, const std::string& server);
  void finish(int status, const unsigned char* response, int size);

  DnsLoop& loop_;
  const RecordType type_;
  std::map<ares_socket_t, std::shared_ptr<WatchedSocket>> sockets_;
  ares_channel channel_ = nullptr;
  std::optional<NameRecords> answer_;
};

}  // namespace truss::net
