#pragma once

#include <functional>

#include "lines.h"
#include "remote/link_end.h"
#include "truss/peertool/rig.h"
#include "wait_meter.h"

namespace truss::peertool {

/// The near end of every benchmark: a LinkEnd that measures how long its messages wait. A subclass
/// connects it to a second LinkEnd in this process, to a temporary member, or to another host.
/// The destructor of the subclass must call `end_.stop()`. Thread: as for Rig.
class LinkRig : public Rig {
 public:
  Executor& executor() final { return end_.thread(); }
  Clock& clock() final { return clock_; }
  std::uint64_t open_line(Arrived arrived) final { return lines_.open(std::move(arrived)); }
  void close_line(std::uint64_t line) final { lines_.close(line); }
  ChannelWaits waits(Channel channel) const final { return meter_.waits(channel); }
  void reset_waits() final { meter_.reset(); }
  std::uint64_t dropped() const override { return end_.dropped(); }
  std::size_t wire_bytes(Channel channel, std::size_t payload_bytes) const override {
    return end_.wire_bytes(channel, payload_bytes);
  }

 protected:
  LinkRig(Runtime& runtime, const peer::Options& options);

  /// Handles a message from the far end. By default, it reports the arrival of a numbered message.
  virtual void receive_message(const raft::Message& message);
  virtual void far_end_unreachable() {}
  /// Calls `snapshot_done_`, if a snapshot is being sent.
  void snapshot_sent(bool delivered);

  Clock& clock_;
  Lines lines_;
  WaitMeter meter_;
  std::function<void(bool)> snapshot_done_;
  LinkEnd end_;
};

/// Returns the transport options for `options`. With TLS, the certificate is self-signed, and the
/// other end's certificate is not verified.
peer::Options transport_options(const RigOptions& options);

/// Binds a free port of the loopback address, and returns its URL. `tls` may be null.
Result<std::string> listen_on_loopback(LinkEnd& end, const net::TlsProvider& tls);

}  // namespace truss::peertool
