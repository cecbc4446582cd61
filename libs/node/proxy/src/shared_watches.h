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
#include "watch_terms.h"

namespace truss::proxy {

class WatchLine;
struct Broadcast;

/// Who watches. Lives on: the proxy's thread.
class Watcher {
 public:
  virtual ~Watcher() = default;
  /// Who asks, for the cluster.
  virtual const net::Metadata& metadata() const = 0;
  /// Something of the cluster's watch: its beginning (`created`), events, progress, or its end
  /// (`canceled`), after which no more comes. Returns: false if he can take no more now; then the
  /// watch rests until it is added again.
  virtual bool tell(const WatchNews& news) = 0;
  /// The watch is over without a word of the cluster's.
  virtual void lost(const Error& why) = 0;

  WatchTerms terms;
  /// First revision whose events he hasn't got; 0: from now on.
  std::int64_t next = 0;
  bool progress = false;      ///< tell him of revisions without events, too
  bool acknowledged = false;  ///< he was told that it is created

 private:
  friend class SharedWatches;
  std::shared_ptr<Broadcast> source_;  ///< null: none yet, or the watch rests
  std::uint64_t attached_ = 0;         ///< when he got it, see SharedWatches::moment()
  bool rests_ = false;
  bool over_ = false;
};

/// Serves any number of watches with few of the cluster's: those alike share one as soon as they
/// stand at the same revision. A watch whose member goes is begun again where it was, so that
/// nothing is lost, and nothing told twice.
///
/// Lives on: the proxy's thread.
class SharedWatches {
 public:
  /// `shown` gets each revision that clients are told of.
  SharedWatches(Upstream& upstream, const KeySpace& space, net::IoThread& thread, Clock& clock,
                std::function<void(std::int64_t)> shown);
  SharedWatches(const SharedWatches&) = delete;
  SharedWatches& operator=(const SharedWatches&) = delete;

  /// Begins, or goes on after a rest.
  void add(const std::shared_ptr<Watcher>& watcher);
  void remove(const std::shared_ptr<Watcher>& watcher);

  /// Whether he was told of a rest, and has to be added again.
  static bool rests(const Watcher& watcher) { return watcher.rests_; }
  /// Counts on with each watcher that gets a watch of the cluster's.
  std::uint64_t moment() const { return moment_; }
  /// Whether he has been told all, without a gap, since then.
  static bool steady(const Watcher& watcher, std::uint64_t since);
  /// Asks the cluster for a revision of which `watchers`, if they are steady until then, know all
  /// when `progress` gets it. It may never come, as with etcd: clients ask again.
  using Progress = std::function<void(const SharedBytes& answer)>;
  void ask_progress(const std::vector<std::shared_ptr<Watcher>>& watchers,
                    const net::Metadata& metadata, const Progress& progress);

  void stop();

  std::uint64_t shared_watchers() const;  ///< that cost the cluster nothing
  std::uint64_t shared_events() const { return shared_events_; }

 private:
  friend class WatchLine;
  using Source = std::shared_ptr<Broadcast>;

  Source fitting(const Watcher& watcher) const;
  void ask_to_join(const std::shared_ptr<Watcher>& watcher);
  void join(const std::shared_ptr<Watcher>& watcher, const Source& source,
            const SharedBytes& range);
  void begin(const std::shared_ptr<Watcher>& watcher);
  void place(const Source& source, const net::Metadata& metadata);
  std::shared_ptr<WatchLine> line_for(const net::Metadata& metadata);

  // What a line hears.
  void created(const Source& source, const WatchNews& news);
  void refused(const Source& source, const WatchNews& news);
  void told(const Source& source, const WatchNews& news);
  void canceled(const Source& source, const WatchNews& news);
  void broken(const std::shared_ptr<WatchLine>& line, const std::vector<Source>& sources,
              const Error& why);

  void attach(const std::shared_ptr<Watcher>& watcher, const Source& source);
  void tell(const std::shared_ptr<Watcher>& watcher, const WatchNews& news);
  void resume(const Source& source);
  void give_up(const Source& source, const Error& why);
  void merge(const Source& source);
  void hand_over(const Source& from, Source to);
  void close(const Source& source);
  void forget(const Source& source);

  Upstream& upstream_;
  const KeySpace& space_;
  net::IoThread& thread_;
  Clock& clock_;
  const std::function<void(std::int64_t)> shown_;
  std::map<WatchTerms, std::vector<Source>> sources_;
  std::map<net::Metadata, std::shared_ptr<WatchLine>> lines_;
  std::uint64_t shared_events_ = 0;
  std::uint64_t moment_ = 0;
  Duration pause_{0};  ///< before the next try, after lines that broke without a word
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  ///< for timers
  bool stopped_ = false;
};

}  // namespace truss::proxy
