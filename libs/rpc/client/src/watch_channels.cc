#include "watch_channels.h"

#include <algorithm>

namespace truss::client {

net::Channel& WatchChannels::acquire(net::Channel& main) {
  const std::uint32_t limit = main.stream_limit();
  if (on_main_ < limit / 4) {
    ++on_main_;
    return main;
  }
  const auto found = std::ranges::find_if(extras_, [limit](const Extra& extra) {
    return !extra.retired && extra.watches < std::min(limit, extra.channel->stream_limit());
  });
  Extra& chosen =
      found != extras_.end() ? *found : extras_.emplace_back(Extra{main.duplicate(loop_.thread())});
  ++chosen.watches;
  return *chosen.channel;
}

void WatchChannels::release(const net::Channel* channel) {
  // The caller is a callback of the channel, which must not be destroyed before that returns.
  loop_.post([this, channel] {
    const auto extra = std::ranges::find_if(
        extras_, [channel](const Extra& one) { return one.channel.get() == channel; });
    if (extra == extras_.end()) {
      --on_main_;
    } else if (--extra->watches == 0) {
      extras_.erase(extra);
    }
  });
}

void WatchChannels::retire() {
  for (Extra& extra : extras_) extra.retired = true;
}

void WatchChannels::close() { extras_.clear(); }

}  // namespace truss::client
