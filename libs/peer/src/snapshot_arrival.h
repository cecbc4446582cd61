#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "routes.h"
#include "snapshot_tally.h"

namespace truss::peer {

/// One POST that brings a snapshot, whatever the form of its body: the files executor gets the
/// bytes piece by piece, the client waits while too much of them is on its way there, and raft
/// hears of the message once the member can go over to the database.
///
/// Thread: one at a time, where nothing else is said.
class SnapshotArrival : public std::enable_shared_from_this<SnapshotArrival> {
 public:
  SnapshotArrival(ImplPtr impl, net::HttpRequest request, net::HttpReply reply);

  /// The message is there. False: it is refused.
  bool begin(raft::Message message);
  bool begun() const { return message_.has_value(); }
  const raft::Message& message() const { return *message_; }

  /// So many bytes more of the message are held. Thread: any.
  void count_head(std::size_t size);
  /// Has `take` see the piece on the files executor. Thread: net.
  void queue(ByteView piece, std::function<void(ByteView)> take);
  /// Names the file and makes it durable. Errors: those of `finish`. Thread: files.
  Result<std::string> save(std::uint64_t size_bytes,
                           const std::function<Result<std::string>()>& finish);
  /// The database is whole at `path`: has the member check it, then gives the message to raft and
  /// answers. `outcome` hears whether raft got it, on the transport's thread. Once.
  void hand_over(const std::string& path, std::function<void(bool)> outcome);

  /// Only the first counts. Thread: any.
  void refuse_with(int status, const std::string& text);
  bool refused() const { return refused_.load(); }

 private:
  void weigh();
  void taken(std::size_t size);
  void answer(const Result<>& fit, std::function<void(bool)> outcome);
  bool note_verdict(const Result<>& fit);

  ImplPtr impl_;
  Context& context_;
  const net::HttpRequest request_;
  net::HttpReply reply_;
  std::optional<raft::Message> message_;
  std::shared_ptr<LinkCounts> link_;
  std::optional<SnapshotTally> tally_;
  std::atomic<std::size_t> kept_bytes_{0};  ///< until the transfer ends
  std::atomic<std::size_t> waiting_bytes_{0};
  std::atomic<bool> paused_{false};
  std::atomic<bool> refused_{false};
};

}  // namespace truss::peer
