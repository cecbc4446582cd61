#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "key_space.h"
#include "truss/common/clock.h"
#include "truss/net/io_thread.h"
#include "upstream.h"
#include "watch_backlog.h"
#include "watch_terms.h"

namespace truss::proxy {

class UpstreamWatchStream;
struct UpstreamWatch;

/// A consumer of watch events. Lives on: the proxy's thread.
class Watcher {
 public:
  virtual ~Watcher() = default;
  /// Returns the caller's metadata, which is forwarded to the cluster.
  virtual const net::Metadata& metadata() const = 0;
  /// Delivers a response of the upstream watch: its creation (`created`), events, progress, or its
  /// end (`canceled`), after which nothing follows. Returns false if the watcher cannot accept more
  /// for now. The watch is then paused until it is added again.
  virtual bool deliver(const WatchUpdate& update) = 0;
  /// Reports that the watch has ended without a `canceled` response from the cluster.
  virtual void lost(const Error& why) = 0;

  WatchTerms terms;
  /// The first revision whose events the watcher has not received. 0 means "from now on".
  std::int64_t next = 0;
  /// The highest revision that the watcher has requested or received. A progress notification with
  /// a lower one would move the client's position back.
  std::int64_t min_progress_revision = 0;
  /// The revision of the last progress notification that the client received for its whole stream.
  /// It applies only when the watch resumes, because etcd 3.4 sends it ahead of pending events.
  std::int64_t confirmed = 0;
  bool progress = false;      ///< whether to deliver progress notifications
  bool acknowledged = false;  ///< the watcher has received the `created` response

 private:
  friend class SharedWatches;
  std::shared_ptr<UpstreamWatch> upstream_watch_;  ///< null if unattached or paused
  std::uint64_t attached_ = 0;  ///< when it was attached; see SharedWatches::moment_
  int refusals_ = 0;            ///< rejections by learners since the watch was last created
  bool paused_ = false;
  bool over_ = false;  ///< the watch was removed or canceled
};

/// Serves any number of client watches with a few upstream watches. If the member fails, each watch
/// resumes at its next revision, so no event is lost or repeated.
///
/// The member creates every new watch, so it alone checks permissions and revisions. The watch then
/// merges into an identical one that will deliver all of its events. No upstream watch waits for a
/// future revision, because that would stop the progress notifications of all watches on its
/// stream. Such a watch starts at the current revision, and its watchers skip the early events.
///
/// Lives on: the proxy's thread.
class SharedWatches {
 public:
  SharedWatches(Upstream& upstream, const KeySpace& space, net::IoThread& thread, Clock& clock);
  SharedWatches(const SharedWatches&) = delete;
  SharedWatches& operator=(const SharedWatches&) = delete;

  /// Starts a watch, or resumes a paused one.
  void add(const std::shared_ptr<Watcher>& watcher);
  void remove(const std::shared_ptr<Watcher>& watcher);

  /// Whether the watcher is paused and must be added again.
  static bool is_paused(const Watcher& watcher) { return watcher.paused_; }
  /// Whether the watcher's upstream watch has caught up with the current revision.
  static bool is_live(const Watcher& watcher);
  /// Returns the budget that the backlogs of all clients share.
  const std::shared_ptr<mvcc::BurstBudget>& backlog_budget() const { return backlog_budget_; }
  /// Requests a progress notification from the cluster. When `progress` receives it, each of
  /// `watchers` has received all events up to its revision and none after it. Nothing arrives if a
  /// watch on one of the streams is catching up or moving, so the caller must ask again.
  using Progress = std::function<void(const SharedBytes& answer)>;
  void ask_progress(std::vector<std::shared_ptr<Watcher>> watchers, Progress progress);

  void stop();

  std::uint64_t shared_watchers() const;  ///< watchers that need no upstream watch of their own
  std::uint64_t shared_events() const { return shared_events_; }

 private:
  friend class UpstreamWatchStream;
  using UpstreamWatchPtr = std::shared_ptr<UpstreamWatch>;

  UpstreamWatchPtr find_joinable(const WatchTerms& terms, std::int64_t next,
                                 const UpstreamWatchPtr& before) const;
  UpstreamWatchPtr begin(const WatchTerms& terms, std::int64_t start,
                         const net::Metadata& metadata);
  std::shared_ptr<UpstreamWatchStream> upstream_stream_for(const net::Metadata& metadata);

  // Events from an upstream stream.
  void created(const UpstreamWatchPtr& upstream_watch, const WatchUpdate& update);
  void refused(const UpstreamWatchPtr& upstream_watch, const WatchUpdate& update);
  void on_update(const UpstreamWatchPtr& upstream_watch, const WatchUpdate& update);
  void on_part(const UpstreamWatchPtr& upstream_watch, const WatchUpdate& update);
  void canceled(const UpstreamWatchPtr& upstream_watch, const WatchUpdate& update);
  void broken(const std::shared_ptr<UpstreamWatchStream>& upstream_stream,
              const std::vector<UpstreamWatchPtr>& upstream_watches, const Error& why);

  void attach(const std::shared_ptr<Watcher>& watcher, const UpstreamWatchPtr& upstream_watch);
  void deliver(const std::shared_ptr<Watcher>& watcher, const WatchUpdate& update);
  void resume(const UpstreamWatchPtr& upstream_watch);
  void interrupt(const UpstreamWatchPtr& upstream_watch);
  void give_up(const UpstreamWatchPtr& upstream_watch, const Error& why);
  static bool steady(const Watcher& watcher, std::uint64_t since);
  void merge(const UpstreamWatchPtr& upstream_watch);
  void hand_over(const UpstreamWatchPtr& from, UpstreamWatchPtr to);
  void close(const UpstreamWatchPtr& upstream_watch);
  void forget(const UpstreamWatchPtr& upstream_watch);

  Upstream& upstream_;
  const KeySpace& space_;
  net::IoThread& thread_;
  Clock& clock_;
  const std::shared_ptr<mvcc::BurstBudget> backlog_budget_ =
      std::make_shared<mvcc::BurstBudget>([] { return WatchBacklog::kBudgetBytes; });
  std::map<WatchTerms, std::vector<UpstreamWatchPtr>> upstream_watches_;
  std::map<net::Metadata, std::shared_ptr<UpstreamWatchStream>> upstream_streams_;
  std::uint64_t shared_events_ = 0;
  std::uint64_t moment_ = 0;  ///< advances whenever a watcher is attached to an upstream watch
  Duration pause_{0};         ///< backoff before resuming the watches of a failed stream
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  ///< lets timers detect a stop
  bool stopped_ = false;
};

}  // namespace truss::proxy
