#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "sim_member.h"
#include "truss/snap/db_receiver.h"

/// The network between the members of one simulated world: their peer URLs are addresses on it.
namespace truss::server::testing {

class WireTransport;

/// What answers questions at an address where no member runs.
struct FakePeer {
  PeerMembers members;
  PeerVersions version;
  bool downgrade_enabled = false;
};

/// Carries messages and questions between addresses, in order, each after a millisecond, and
/// streams snapshots piece by piece beside them; drops those to and from addresses that are cut
/// off, and lets the sender know where nobody is.
class Wire {
 public:
  struct Counts {
    int snapshots_begun = 0;
    int snapshots_delivered = 0;
    int snapshots_failed = 0;
  };

  explicit Wire(SimRuntime& world)
      : executor_(world.make_executor("wire")), world_(world), random_(world.random("wire")) {}
  ~Wire() { executor_->stop(); }

  void attach(const std::string& url, TransportSink* sink, WireTransport* transport);
  void detach(const std::string& url);
  /// The member at the address, once it runs: it answers questions.
  void serve(const std::string& url, Server* server);
  /// The member at the address cannot start, and answers only extension requests. Null ends that.
  void serve_extensions(const std::string& url, cluster::ExtensionService service);
  /// Null if nobody at `to` answers extension requests from `from`.
  cluster::ExtensionService reach_extensions(const std::string& from, const std::string& to) const;
  void fake(const std::string& url, FakePeer peer) { fakes_[url] = std::move(peer); }
  /// An address that is another's second name (what DNS would do).
  void alias(const std::string& name, const std::string& url) { aliases_[name] = url; }
  std::string resolve(const std::string& url) const;

  /// No message or snapshot goes from `from` to `to` any more.
  void block(const std::string& from, const std::string& to) { blocked_.insert({from, to}); }
  void isolate(const std::string& url) { isolated_.insert(url); }
  void heal(const std::string& url);
  /// Ends all of that, and losses.
  void heal();
  /// So many messages of a thousand are lost.
  void lose(std::uint64_t per_mille) { lost_per_mille_ = per_mille; }
  /// Each snapshot and its database arrive twice.
  void repeat_snapshots() { repeat_ = true; }
  /// Each snapshot is turned away at its first bytes, or no longer.
  void refuse_snapshots(bool refuse) { refuse_ = refuse; }
  /// From now on no proposal of another member reaches its leader.
  void lose_proposals() { lose_proposals_ = true; }
  /// The connection from there to that member breaks, and is there again: something may be lost.
  void break_off(const std::string& from, raft::NodeId to);
  /// Tells the member at `from` that the connections to `to` are closed and new ones are refused.
  void report_down(const std::string& from, const std::string& to);
  /// Opens a stream from `from` to its peer at `to`, which rejects a removed member.
  void dial(const std::string& from, const std::string& to);
  /// Whether a process has the address, even if it is cut off or paused.
  bool is_listening(const std::string& url) const { return endpoints_.contains(resolve(url)); }
  /// Between two pieces of 4 KiB of a database.
  void pace(Duration piece) { piece_ = piece; }

  void carry(const std::string& from, const std::string& to, raft::Message message);
  void stream(const std::string& from, const std::string& to, raft::Message message,
              std::unique_ptr<cluster::SnapshotSource> db);
  /// Since when both ends are there; MonoTime{} if not.
  MonoTime connected_since(const std::string& a, const std::string& b) const;
  /// The member at `to` as seen from `from`; null if there is none.
  Server* reach(const std::string& from, const std::string& to) const;
  const FakePeer* reach_fake(const std::string& from, const std::string& to) const;
  void after(Duration delay, Task task);

  /// Whether a snapshot has arrived and its sender has yet to hear what became of it.
  bool awaits_verdict() const;
  const Counts& counts() const { return counts_; }
  std::uint64_t questions = 0;  ///< asked so far
  /// Sees each message as it sets out.
  std::function<void(const raft::Message&)> tap;
  /// If set, may change each message as it sets out.
  std::function<void(const std::string& from, raft::Message&)> change_message;
  /// If set, may change each snapshot as it sets out.
  std::function<void(raft::Snapshot&)> change_snapshot;
  /// If set, decides how long each message takes. A result of nullopt drops the message.
  std::function<std::optional<Duration>(const std::string& from, const std::string& to,
                                        const raft::Message&)>
      route;
  /// If set, decides whether two addresses can exchange requests and responses, or a snapshot if
  /// `bulk` is true. A query between addresses that cannot times out.
  std::function<bool(const std::string& from, const std::string& to, bool bulk)> connects;
  /// If set, returns the time that distance adds to a query, and again to its response.
  std::function<Duration(const std::string& from, const std::string& to)> query_delay;

 private:
  struct Endpoint {
    TransportSink* sink = nullptr;
    WireTransport* transport = nullptr;
    MonoTime since;
    Server* server = nullptr;
  };
  struct Transfer {
    std::string from;
    std::string to;
    raft::Message message;
    std::unique_ptr<cluster::SnapshotSource> source;
    std::uint64_t offset = 0;
    std::unique_ptr<snap::DbReceiver> target{};
    bool over = false;
    std::shared_ptr<std::optional<Result<>>> verdict{};  ///< of the receiver, once it is asked
  };

  const Endpoint* find(const std::string& url) const;
  bool is_blocked(const std::string& from, const std::string& to) const;
  void deliver(const std::string& from, const std::string& to, raft::Message message);
  void advance(const std::shared_ptr<Transfer>& transfer);
  /// True while there is more to come.
  Result<bool> move_piece(Transfer& transfer);
  void end(Transfer& transfer, bool delivered);

  std::unique_ptr<Executor> executor_;
  SimRuntime& world_;
  SeededRandom random_;
  std::map<std::string, Endpoint> endpoints_;
  std::map<std::string, FakePeer> fakes_;
  std::map<std::string, cluster::ExtensionService> extension_services_;
  std::map<std::string, std::string> aliases_;
  std::set<std::pair<std::string, std::string>> blocked_;
  std::set<std::string> isolated_;
  std::uint64_t lost_per_mille_ = 0;
  bool repeat_ = false;
  bool refuse_ = false;
  bool lose_proposals_ = false;
  Duration piece_ = std::chrono::microseconds(200);
  std::list<std::shared_ptr<Transfer>> transfers_;
  Counts counts_;
};

/// The transport of the member at `self`: knows its peers by what the server tells it, and can
/// answer others (remotes) that sent it something.
class WireTransport final : public Transport, public cluster::ExtensionPort {
 public:
  WireTransport(Wire& wire, std::string self) : wire_(wire), self_(std::move(self)) {}
  /// Where received databases go. Before start().
  void set_disk(FileSystem& files, std::string snap_dir) {
    files_ = &files;
    snap_dir_ = std::move(snap_dir);
  }
  Result<std::unique_ptr<snap::DbReceiver>> receive_database();

  cluster::LocalMember& local() { return *local_; }

  Result<> open(cluster::ExtensionService service) override {
    wire_.serve_extensions(self_, std::move(service));
    return {};
  }
  Result<> close() override { return open(nullptr); }

  void answer_by(cluster::LocalMember& member) override { local_ = &member; }
  void start(TransportSink& sink) override { wire_.attach(self_, &sink, this); }
  void stop() override { wire_.detach(self_); }
  void send(std::vector<raft::Message> messages) override;
  void send_snapshot(raft::Message message, std::unique_ptr<cluster::SnapshotSource> db) override;
  void add_peer(raft::NodeId id, const std::vector<std::string>& urls) override {
    peers_.emplace(id, urls.front());
  }
  void remove_peer(raft::NodeId id) override { peers_.erase(id); }
  void update_peer(raft::NodeId id, const std::vector<std::string>& urls) override {
    peers_[id] = urls.front();
  }
  MonoTime active_since(raft::NodeId id) const override;
  const std::map<raft::NodeId, std::string>& peers() const { return peers_; }
  /// Hears of whoever sends here.
  void meet(raft::NodeId id, const std::string& url) { remotes_.insert_or_assign(id, url); }

 private:
  const std::string* address(raft::NodeId id) const;

  Wire& wire_;
  const std::string self_;
  cluster::LocalMember* local_ = nullptr;
  FileSystem* files_ = nullptr;
  std::string snap_dir_;
  std::map<raft::NodeId, std::string> peers_;
  std::map<raft::NodeId, std::string> remotes_;
};

}  // namespace truss::server::testing
