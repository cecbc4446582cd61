#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "routes.h"
#include "snapshot_tally.h"

namespace truss::peer {

/// Handles one POST request that delivers a snapshot, in either body format. It passes the body to
/// the files executor in chunks, and pauses the sender while too much data is queued. It passes the
/// message to raft once the member has validated the database.
///
/// Thread: not thread-safe, unless stated otherwise.
class SnapshotArrival : public std::enable_shared_from_this<SnapshotArrival> {
 public:
  SnapshotArrival(ImplPtr impl, net::HttpRequest request, net::HttpReply reply);

  /// Starts the transfer once its raft message is decoded. Returns false if it is rejected.
  bool begin(raft::Message message);
  bool begun() const { return message_.has_value(); }
  const raft::Message& message() const { return *message_; }

  /// Adds `size` bytes to the memory accounted for the raft message. Thread: any.
  void count_head(std::size_t size);
  /// Queues a call of `take` with a copy of `piece` on the files executor. Thread: net.
  void queue(ByteView piece, std::function<void(ByteView)> take);
  /// Calls `finish`, which gives the file its final name and syncs it, and returns its result.
  /// Thread: files.
  Result<std::string> save(std::uint64_t size_bytes,
                           const std::function<Result<std::string>()>& finish);
  /// Has the member validate the complete database at `path`, passes the message to raft, and sends
  /// the response. Calls `outcome` on the transport's thread to report whether raft received the
  /// message. Call this method only once.
  void hand_over(const std::string& path, std::function<void(bool)> outcome);
  /// Passes a snapshot that has no database directly to raft, and responds.
  void hand_over_message();

  /// Rejects the request. Only the first call takes effect. Thread: any.
  void refuse_with(int status, const std::string& text);
  bool refused() const { return refused_.load(); }

 private:
  /// Reports the memory that this transfer holds to the HTTP server.
  void weigh();
  /// Records that `size` queued bytes were processed, and resumes a paused sender.
  void taken(std::size_t size);
  void answer(const Result<>& fit, std::function<void(bool)> outcome);
  /// Records the result of the validation. Returns true if raft has received the snapshot, and
  /// otherwise rejects the request.
  bool record_verdict(const Result<>& fit);

  ImplPtr impl_;
  Context& context_;
  const net::HttpRequest request_;
  net::HttpReply reply_;
  std::optional<raft::Message> message_;
  std::shared_ptr<LinkCounts> link_;
  std::optional<SnapshotTally> tally_;
  std::atomic<std::size_t> kept_bytes_{0};     ///< memory held until the transfer ends
  std::atomic<std::size_t> waiting_bytes_{0};  ///< queued for the files executor
  std::atomic<bool> paused_{false};
  std::atomic<bool> refused_{false};
};

}  // namespace truss::peer
