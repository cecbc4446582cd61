#pragma once

#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "activity.h"
#include "context.h"
#include "peer_urls.h"
#include "truss/peer/message_stream.h"
#include "truss/peer/msgapp_stream.h"

namespace truss::peer {

/// Dials one stream of a peer, reads it, and dials again when it ends, at most once every
/// Options::dial_interval. A peer that dials this member is there, and is called back at once:
/// etcd drops what it forwards while its 64 places for messages without a stream are taken.
///
/// Lives on: the transport's thread. *Source:* etcd rafthttp/stream.go, streamReader.
class StreamReader final : public std::enable_shared_from_this<StreamReader> {
 public:
  StreamReader(std::shared_ptr<Context> context, raft::NodeId peer, StreamKind kind,
               std::shared_ptr<PeerUrls> urls, std::shared_ptr<Activity> activity);

  void start() { dial(); }
  /// The peer has dialled this member.
  void called();
  /// Closes the stream for good.
  void stop();

 private:
  class Stream;
  friend class Stream;

  void dial();
  void dial_later(int intervals = 1);
  net::HttpCall call(const std::string& url) const;
  /// The peer answered the dial with an error.
  void refused(int status, std::string_view body);
  void ended(Stream& stream, const Result<void>& how);
  void look_for_crash(const Stream& stream, const Result<void>& how);
  /// Returns the level for a failure that only shows that the peer's process is not there.
  LogLevel level_while_down() const;
  void log_change(std::string what, LogLevel level);

  std::shared_ptr<Context> context_;
  const raft::NodeId peer_;
  const StreamKind kind_;
  std::shared_ptr<PeerUrls> urls_;
  std::shared_ptr<Activity> activity_;
  std::shared_ptr<Stream> stream_;
  MonoTime last_dial_;
  MonoTime next_dial_;
  bool called_ = false;  ///< since the last dial
  int quick_dials_ = 0;
  std::string last_log_;
  bool stopped_ = false;
};

}  // namespace truss::peer
