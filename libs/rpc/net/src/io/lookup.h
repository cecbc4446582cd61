#pragma once

#include <ares.h>
#include <poll.h>

#include <optional>
#include <string>
#include <vector>

#include "truss/net/resolver.h"

namespace truss::net {

/// One question, on a c-ares channel of its own: that way it goes by the present /etc/resolv.conf,
/// has a port of its own, and can be dropped alone. Never blocks.
///
/// Lives on: the resolver's thread.
class Lookup {
 public:
  /// Asks. What the files know is answered when this returns.
  Lookup(LookupKind kind, std::string name, const std::string& name_servers);
  ~Lookup();
  Lookup(const Lookup&) = delete;
  Lookup& operator=(const Lookup&) = delete;

  /// nullopt while it is open; the other methods are for that time.
  const std::optional<NameRecords>& answer() const { return answer_; }
  /// The sockets that it waits for.
  std::vector<pollfd> sockets() const;
  /// Until it wants to ask again.
  Duration patience() const;
  /// Reads what has come, and asks again where it is time.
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
