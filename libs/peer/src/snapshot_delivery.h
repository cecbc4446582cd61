#pragma once

#include <memory>
#include <optional>
#include <string>

#include "activity.h"
#include "context.h"
#include "peer_urls.h"
#include "snapshot_tally.h"
#include "snapshot_upload.h"

namespace truss::peer {

/// Sends one snapshot to one peer. A Truss member reports how many bytes it already has and
/// receives the rest in chunks. The transfer resumes after each interruption, as long as it makes
/// progress. An etcd member receives a single plain POST. The snapshot source pins the database
/// image during the transfer.
///
/// Thread: the transport's.
class SnapshotDelivery final : public std::enable_shared_from_this<SnapshotDelivery> {
 public:
  struct Receiver {
    raft::NodeId id;
    std::shared_ptr<PeerUrls> urls;
    std::shared_ptr<Activity> activity;
  };
  SnapshotDelivery(std::shared_ptr<Context> context, Receiver to, raft::Message message,
                   std::unique_ptr<SnapshotSource> db);

  /// Starts the transfer. The result is reported to raft once, after the source is released.
  void start();
  /// Aborts the transfer and reports it as failed. Does nothing if it has already ended.
  void cancel();
  bool over() const { return over_; }
  raft::Term term() const { return message_.term; }

 private:
  using Answer = Result<net::HttpResponse>;

  /// Asks the peer how many bytes it has. answered() handles the response, and calls go_on() to
  /// send the rest in chunks, or post_whole() if the peer does not support chunks.
  void ask();
  void answered(const Answer& answer);
  void go_on(std::uint64_t kept);
  void post_whole();
  void post_chunks(std::uint64_t offset);
  void post(const std::string& path, SnapshotUpload::Form form, SharedBytes before,
            std::uint64_t offset);
  void release_source_later(const std::weak_ptr<SnapshotUpload>& sent);
  void posted(const Answer& answer);
  /// Whether the transfer has made no progress for too long.
  bool is_stuck() const;
  /// Schedules a retry after an interruption. In contrast, failed() ends the delivery.
  void broke_off(const std::string& why);
  void failed(const std::string& why);
  void end(bool delivered);

  const std::shared_ptr<Context> context_;
  const Receiver to_;
  const raft::Message message_;
  const std::uint64_t image_;  ///< distinguishes this image from this member's other images
  std::shared_ptr<SnapshotSource> source_;  ///< null once it has been released
  const std::uint64_t size_bytes_;
  SnapshotTally tally_;
  std::string url_;  ///< the peer URL of the current request
  net::HttpExchange exchange_;
  std::shared_ptr<SnapshotUpload> upload_;
  bool over_ = false;

  // State of a chunked transfer.
  bool by_chunks_ = false;  ///< the peer supports chunked transfers
  std::uint64_t kept_ = 0;  ///< bytes that the receiver last reported having
  /// Time of the first interruption since the transfer last made progress.
  std::optional<MonoTime> stuck_since_;
  Duration pause_{};  ///< delay before the next retry
};

}  // namespace truss::peer
