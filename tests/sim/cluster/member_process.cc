#include "member_process.h"

#include "cluster.h"
#include "kv_client.h"
#include "stalling_executor.h"
#include "truss/common/crc32c.h"
#include "truss/rejoin/rejoin.h"

namespace truss::simulator {
namespace {

/// The membership API of the member on one host, as `--rejoin` calls it. A process that is killed
/// within a disk operation runs on until it blocks, but it must not send another request.
class SimMembershipClient final : public rejoin::MembershipClient {
 public:
  SimMembershipClient(Cluster& cluster, const MemberProcess& caller, Connection connection)
      : cluster_(cluster), caller_(caller), connection_(connection) {}

  Result<std::vector<client::Member>> members() override {
    TRUSS_TRY(cluster_.call<void>(connection_, kTimeout, [](server::Server& server, auto done) {
      server.kv().linearizable_read_notify(std::move(done));
    }));
    if (!connection_.open()) return Cluster::connection_lost();
    std::vector<client::Member> out;
    const auto members = connection_.server().members();
    for (const server::Member& m : *members) {
      out.push_back({m.id.value(), m.name, m.peer_urls, m.client_urls, m.is_learner});
    }
    return out;
  }
  Result<> add(const std::vector<std::string>& peer_urls, bool learner) override {
    if (!caller_.alive()) return Cluster::connection_lost();
    TRUSS_TRY(cluster_.add_member(connection_, kTimeout, peer_urls, learner));
    if (!learner) cluster_.trace.reach("rejoin without a learner slot");
    return {};
  }
  Result<> remove(std::uint64_t id) override {
    if (!caller_.alive()) return Cluster::connection_lost();
    return cluster_.remove_member(connection_, kTimeout, raft::NodeId(id));
  }
  Result<> promote(std::uint64_t id) override {
    if (!caller_.alive()) return Cluster::connection_lost();
    return cluster_.promote_member(connection_, kTimeout, raft::NodeId(id));
  }

 private:
  static constexpr Duration kTimeout = 10s;

  Cluster& cluster_;
  const MemberProcess& caller_;
  const Connection connection_;
};

rejoin::MembershipConnector membership_connector(Cluster& cluster, const MemberProcess& caller) {
  return [&cluster, &caller](
             const std::vector<std::string>& urls,
             server::ClusterId id) -> Result<std::unique_ptr<rejoin::MembershipClient>> {
    for (const std::string& url : urls) {
      for (Host& host : cluster.hosts()) {
        const Connection connection(host);
        if (host.config.advertise_client_urls.front() == url && connection.open() &&
            connection.server().cluster_id() == id) {
          return std::make_unique<SimMembershipClient>(cluster, caller, connection);
        }
      }
    }
    return Cluster::connection_lost();
  };
}

}  // namespace

MemberProcess::MemberProcess(Cluster& cluster, Host& host)
    : cluster_(cluster),
      host_(host),
      member_(cluster.scheduler.world(), host.name),
      mount_(host.disk.files().mount()),
      files_(*mount_, host.disk),
      random_(host.dice.next()),
      transport_(cluster.network.wire(), host.url),
      queries_(cluster.network.wire(), host.url) {
  transport_.set_disk(files_, host.config.data_dir + "/member/snap");
  main_ = cluster.scheduler.spawn([this] {
    member_.call([this] {
      const Result<> status = run();
      if (!status) return exit(End::kFailed, status.error().message);
      exit(removed_ ? End::kRemoved : End::kStopped, {});
    });
  });
}

MemberProcess::~MemberProcess() {
  kill();
  cluster_.network.detach(host_.url);
  auditor_.reset();
  main_.reset();
  if (audited_) record_audited_events();
  audited_.reset();
  subscriptions_.clear();
  server_.reset();
}

void MemberProcess::exit(End end, std::string error) {
  if (!alive()) return;
  end_ = end;
  error_ = std::move(error);
  mount_->unmount();
  member_.kill();
}

void MemberProcess::fatal(std::string_view why) {
  exit(End::kFailed, std::string(why));
  throw testing::SimDeath{&member_, std::string(why)};
}

MonoTime MemberProcess::now() const { return cluster_.scheduler.now(); }

WallTime MemberProcess::wall() const {
  return cluster_.scheduler.world().clock().wall() + host_.clock_offset;
}

std::unique_ptr<Executor> MemberProcess::make_executor(const std::string& name) {
  const Stall* own = nullptr;
  if (name.starts_with("wal")) own = &host_.wal;
  if (name == "backend" || name == "snapshot") own = &host_.database;
  if (name == "apply") own = &host_.apply;
  const bool writes = own == &host_.wal || own == &host_.database || name == "checkpoint";
  const auto delay = [&cpu = host_.cpu, &disk = host_.disk, own,
                      writes]() -> std::optional<Duration> {
    if (cpu.stuck > 0 || (own && own->stuck > 0)) return std::nullopt;
    return cpu.latency + (own ? own->latency : Duration()) + (writes ? disk.backlog() : Duration());
  };
  return std::make_unique<StallingExecutor>(cluster_.scheduler, member_.make_executor(name), delay);
}

Result<> MemberProcess::run() {
  Scheduler& scheduler = cluster_.scheduler;
  const Scheduler::Condition must_stop = [this] {
    return (stop_requested_ || removed_) && !host_.paused();
  };
  const auto sleep = [&](Duration time) { return !scheduler.wait(must_stop, time); };
  const auto executor = make_executor("rejoin");
  const bool rejoins = host_.rejoin;
  server::Config config = host_.config;
  rejoin::Rejoin rejoin(config, {files_, *this, host_.logger, queries_, *executor,
                                 membership_connector(cluster_, *this), sleep});
  if (rejoins) TRUSS_TRY(rejoin.prepare());
  TRUSS_TRY(start_server(config));
  if (!alive()) return {};
  if (rejoins) TRUSS_TRY(rejoin.finish(*server_));
  scheduler.wait(must_stop);
  stop_requested_ = true;
  server_->stop();
  if (rejoins && removed_) return fail(Code::kFailedPrecondition, "this member's ID was removed");
  return {};
}

Result<> MemberProcess::start_server(server::Config config) {
  server::Environment environment{*this, files_,     random_, host_.logger,
                                  *this, transport_, queries_};
  environment.reserve = &files_;
  environment.extension_port = &transport_;
  // No simulated directory is moved or mounted, so a path identifies its file.
  environment.identify_file = [](const std::string& path) {
    return FileIdentity{.inode = crc32c(path)};
  };
  TRUSS_ASSIGN(server_, server::Server::start(std::move(config), environment));
  cluster_.network.wire().serve(host_.url, server_.get());
  server_->on_removed([this] { removed_ = true; });
  server_->on_leader_lost([this] { ++leader_losses_; });
  server_->on_ready([this] { ready_ = host_.has_served = true; });
  audited_ = subscribe({.range_end = ByteView("\0", 1)}, SIZE_MAX).lock();
  auditor_ = cluster_.scheduler.spawn([this] { audit(); });
  return {};
}

std::weak_ptr<Subscription> MemberProcess::subscribe(const mvcc::WatchRequest& request,
                                                     std::size_t queue_limit) {
  Subscription& subscription = *subscriptions_.emplace_back(std::make_shared<Subscription>());
  subscription.queue = std::make_shared<mvcc::WatchQueue>(
      [&subscription](std::size_t) { subscription.has_responses = true; }, queue_limit);
  subscription.stream = server_->store().watch_stream(subscription.queue);
  subscription.stream->create(request);
  return subscriptions_.back();
}

void MemberProcess::unsubscribe(const std::weak_ptr<Subscription>& subscription) {
  subscriptions_.remove(subscription.lock());
}

void MemberProcess::audit() {
  while (cluster_.scheduler.wait([this] { return audited_->has_responses; })) {
    record_audited_events();
  }
}

void MemberProcess::record_audited_events() {
  audited_->has_responses = false;
  while (const auto response = audited_->queue->take()) {
    std::map<std::int64_t, Records> revisions;
    for (const mvcc::Event& event : response->events) {
      revisions[event.kv->mod_revision].push_back(to_record(event.kv));
    }
    for (auto& [number, changes] : revisions) cluster_.record(host_, number, std::move(changes));
    // A snapshot has replaced revisions that this member never applied.
    if (response->compact_revision > 0 && alive()) {
      audited_->stream->create(
          {.range_end = ByteView("\0", 1), .start_revision = response->compact_revision + 1});
    }
  }
}

}  // namespace truss::simulator
