#pragma once

#include <list>
#include <memory>

#include "loop.h"
#include "truss/net/channel.h"

namespace truss::client {

/// Spreads the watches of one endpoint over connections. Proxies limit the streams of a connection,
/// and a watch keeps its stream, so watches get only a quarter of the main connection's streams.
/// Each further connection closes with its last watch, which also replaces one that has failed.
/// Thread: the loop.
class WatchChannels {
 public:
  explicit WatchChannels(Loop& loop) : loop_(loop) {}

  /// Returns the channel for one more watch, which is `main` or a duplicate of it.
  net::Channel& acquire(net::Channel& main);
  /// Notes that a watch's stream on `channel` has ended.
  void release(const net::Channel* channel);
  /// Keeps new watches away from the further connections that exist now.
  void retire();
  void close();

 private:
  struct Extra {
    std::unique_ptr<net::Channel> channel;
    std::size_t watches = 0;
    bool retired = false;
  };

  Loop& loop_;
  std::size_t on_main_ = 0;
  std::list<Extra> extras_;
};

}  // namespace truss::client
