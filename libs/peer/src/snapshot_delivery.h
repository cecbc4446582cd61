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

/// Sends one snapshot to one peer. A member of ours says how many bytes it has and gets the rest in
/// chunks, resuming after each break until progress stops. etcd gets one plain POST. The source
/// pins the image meanwhile.
///
/// Lives on: the transport's thread.
class SnapshotDelivery final : public std::enable_shared_from_this<SnapshotDelivery> {
 public:
  struct Receiver {
    raft::NodeId id;
    std::shared_ptr<PeerUrls> urls;
    std::shared_ptr<Activity> activity;
  };
  SnapshotDelivery(std::shared_ptr<Context> context, Receiver to, raft::Message message,
                   std::unique_ptr<SnapshotSource> db);

  /// Its end is reported to raft, once, when the source is gone.
  void start();
  /// Ends it as failed, unless it is over.
  void cancel();
  bool over() const { return over_; }
  raft::Term term() const { return message_.term; }

 private:
  using Answer = Result<net::HttpResponse>;

  void ask();
  void answered(const Answer& answer);
  void go_on(std::uint64_t kept);
  void post_whole();
  void post_chunks(std::uint64_t offset);
  void post(const std::string& path, SnapshotUpload::Form form, const std::string& before,
            std::uint64_t offset);
  void posted(const Answer& answer);
  /// Whether the receiver has gained no bytes for too long.
  bool is_stuck() const;
  void broke_off(const std::string& why);
  void failed(const std::string& why);
  void end(bool delivered);

  const std::shared_ptr<Context> context_;
  const Receiver to_;
  const raft::Message message_;
  const std::uint64_t image_;  ///< tells it from others of this member
  std::shared_ptr<SnapshotSource> source_;
  SnapshotTally tally_;
  std::string url_;  ///< of the request under way
  net::HttpExchange exchange_;
  std::shared_ptr<SnapshotUpload> upload_;
  bool over_ = false;

  // Of a receiver that takes chunks.
  bool by_chunks_ = false;
  std::uint64_t kept_ = 0;               ///< what it told last to have
  std::optional<MonoTime> stuck_since_;  ///< the first break since it had more than before
  Duration pause_{};                     ///< before it is asked again
};

}  // namespace truss::peer
