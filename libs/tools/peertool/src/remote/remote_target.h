#pragma once

#include <functional>
#include <memory>
#include <string>

#include "link_rig.h"
#include "remote/control_client.h"
#include "truss/peertool/remote.h"

namespace truss::peertool {

enum class Direction : std::uint8_t { kOutbound, kInbound };

/// A session with a listener (`peerbench serve`). It implements Rig, the interface through which
/// the workloads send numbered messages, for one direction at a time. A "line" is a series of
/// messages with one arrival callback.
///
/// Thread: as for Rig. The methods that Rig lacks block, and must not run on executor().
class RemoteTarget final : public LinkRig {
 public:
  struct Usage {
    control::Counters sender{};
    control::Counters receiver{};
    MonoTime time{};
  };

  /// `go_on` is called on the owner's thread while that thread waits, and returns false to cancel.
  RemoteTarget(Runtime& runtime, const RemoteOptions& options, std::function<bool()> go_on);
  ~RemoteTarget() override;

  /// Errors: as for measure_remote().
  Result<> connect();
  /// Sets the direction of all later messages.
  void turn(Direction direction);
  /// Whether the channel has a connection in the current direction. The receiver opens a stream,
  /// and the sender opens the other connections. Heartbeats can always be sent: without their
  /// stream, they use the control connection.
  bool carries(Channel channel) const;
  /// Returns why the listener cannot connect to this host, or an empty string if it can.
  std::string call_back_problem() const;
  /// Errors: kCanceled if `go_on` says so; kUnavailable if the session is lost.
  Result<> status();
  /// Evaluates `done` on executor() until it returns true. Returns false after `limit`.
  /// Errors: those of status().
  Result<bool> wait_until(const std::function<bool()>& done, Duration limit);
  /// Reads the counters of both ends.
  Result<Usage> usage();
  /// Reconnects the streams, which discards the messages that they have queued.
  Result<> reconnect();

  std::string subject() const override { return options_.url; }
  std::string measured() const override { return "round trip"; }
  void send(Channel channel, std::uint64_t line, std::uint64_t index,
            std::size_t payload_bytes) override;
  void send_snapshot(std::uint64_t bytes, std::function<void(bool)> done) override;
  /// Returns the sender's count at the last call of usage().
  std::uint64_t dropped() const override { return dropped_; }

 private:
  Result<std::string> greet();
  Result<> listen();
  Result<> open_session();
  Result<> connect_streams();
  void receive(const control::Record& record);
  void keep_alive();

  Runtime& runtime_;
  const RemoteOptions options_;
  const std::function<bool()> go_on_;
  const std::uint64_t id_;
  std::string seen_host_;   ///< this host's address, as the listener sees it
  std::string port_ = "0";  ///< stays 0 if that address is not local
  std::uint64_t dropped_ = 0;
  std::unique_ptr<net::HttpClient> http_;

  // Only executor() changes these.
  std::shared_ptr<ControlClient> control_;
  Direction direction_ = Direction::kOutbound;
  std::optional<bool> called_back_;   ///< whether the listener can connect to this host, once known
  control::Counters far_counters_{};  ///< the listener's counters
};

}  // namespace truss::peertool
