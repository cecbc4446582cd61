#pragma once

#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "shared_watches.h"

namespace truss::proxy {

/// One upstream watch and the watchers that share it.
struct UpstreamWatch {
  WatchTerms terms;
  /// The first revision whose events have not arrived. Until the watch is open, 0 means "from now
  /// on".
  std::int64_t next = 0;
  std::shared_ptr<UpstreamWatchStream> upstream_stream;
  std::int64_t id = 0;  ///< watch ID on the stream, valid once open
  bool open = false;    ///< the member has confirmed the watch
  /// The cluster's revision when the watch was created. Earlier events are historical.
  std::int64_t behind_until = 0;
  bool live = false;          ///< the watch has caught up with the current revision
  bool mid_fragment = false;  ///< more fragments of a revision will follow
  bool closed = false;        ///< the proxy no longer uses the watch
  std::map<std::uint64_t, std::shared_ptr<Watcher>> watchers;  ///< in order of attachment
};

/// One Watch stream to the cluster.
///
/// Lives on: the proxy's thread.
class UpstreamWatchStream final : public net::ClientStreamHandler,
                                  public std::enable_shared_from_this<UpstreamWatchStream> {
 public:
  UpstreamWatchStream(SharedWatches& shared_watches, net::Metadata metadata)
      : shared_watches_(shared_watches), metadata_(std::move(metadata)) {}

  void open();
  void create(const std::shared_ptr<UpstreamWatch>& upstream_watch);
  void cancel(const std::shared_ptr<UpstreamWatch>& upstream_watch);
  /// `progress` receives the response to a request that is sent after this call.
  void ask_progress(SharedWatches::Progress progress);
  /// Cancels the stream without notifying any watcher.
  void close();
  const net::Metadata& metadata() const { return metadata_; }

  void on_message(SharedBytes message) override;
  void on_done(const Error& status, const net::Metadata& trailers) override;

 private:
  void send(const etcdserverpb::WatchRequest& request);
  void acknowledged(const WatchUpdate& update);
  void request_progress();
  void report_progress(const SharedBytes& response);
  void cancel_id(std::int64_t id);
  void close_if_idle();
  void broke(const Error& why);

  SharedWatches& shared_watches_;
  const net::Metadata metadata_;
  net::ClientStream stream_;
  std::vector<SharedBytes> unsent_;  ///< queued until the stream is open
  /// Requested but not acknowledged yet, in order.
  std::deque<std::shared_ptr<UpstreamWatch>> created_;
  std::map<std::int64_t, std::shared_ptr<UpstreamWatch>> upstream_watches_;  ///< open, by watch ID
  std::vector<SharedWatches::Progress> progress_;      ///< wait for the pending progress request
  std::deque<SharedWatches::Progress> next_progress_;  ///< arrived after that request was sent
  MonoTime progress_requested_{};
  bool closing_ = false;
};

}  // namespace truss::proxy
