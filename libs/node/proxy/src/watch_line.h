#pragma once

#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "shared_watches.h"

namespace truss::proxy {

/// One watch of the cluster's, and who is told.
struct Broadcast {
  WatchTerms terms;
  /// First revision whose events haven't come; 0: not known yet, from now on.
  std::int64_t next = 0;
  std::shared_ptr<WatchLine> line;
  std::int64_t id = 0;  ///< on the line, once open
  bool open = false;
  /// History before this revision was still to come when it was opened.
  std::int64_t behind_until = 0;
  bool live = false;          ///< it has caught up: events come as they happen
  bool mid_fragment = false;  ///< the rest of a revision is to come
  bool closed = false;
  std::map<std::uint64_t, std::shared_ptr<Watcher>> watchers;  ///< by when they came
};

/// One stream of watches to the cluster.
///
/// Lives on: the proxy's thread.
class WatchLine final : public net::ClientStreamHandler,
                        public std::enable_shared_from_this<WatchLine> {
 public:
  WatchLine(SharedWatches& shared_watches, net::Metadata metadata)
      : shared_watches_(shared_watches), metadata_(std::move(metadata)) {}

  void open();
  void create(const std::shared_ptr<Broadcast>& source);
  void cancel(const std::shared_ptr<Broadcast>& source);
  void ask_progress(SharedWatches::Progress progress);
  /// Nobody is told anything more.
  void close();
  const net::Metadata& metadata() const { return metadata_; }

  void on_message(SharedBytes message) override;
  void on_done(const Error& status, const net::Metadata& trailers) override;

 private:
  void send(const etcdserverpb::WatchRequest& request);
  void acknowledged(const WatchNews& news);
  void cancel_id(std::int64_t id);
  void close_if_idle();
  void broke(const Error& why);

  SharedWatches& shared_watches_;
  const net::Metadata metadata_;
  net::ClientStream stream_;
  std::vector<SharedBytes> unsent_;                 ///< until the stream is there
  std::deque<std::shared_ptr<Broadcast>> created_;  ///< not acknowledged yet, in order
  std::map<std::int64_t, std::shared_ptr<Broadcast>> sources_;
  std::vector<SharedWatches::Progress> progress_;
  bool closing_ = false;
};

}  // namespace truss::proxy
