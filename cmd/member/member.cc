#include "member.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "descriptors.h"
#include "options/urls.h"
#include "restart.h"
#include "secrets.h"
#include "signals.h"
#include "truss/api/open_ended.h"
#include "truss/recovery/lost_data.h"
#include "truss/server/errors.h"

namespace truss::member {
namespace {

constexpr Duration kPatience = std::chrono::milliseconds(300);
/// etcd waits this long for running requests, with its default election timeout.
constexpr Duration kDrainLimit = std::chrono::seconds(7);
constexpr Duration kEarlyOpenCheck = std::chrono::milliseconds(200);

/// A unix socket that the member does not advertise is no client's alternative to another member.
/// It stays open for the operator while the member turns clients away, unless its data differs.
bool is_private_socket(const std::string& url, const std::vector<std::string>& advertised) {
  return url.starts_with("unix") && std::ranges::find(advertised, url) == advertised.end();
}

/// `how`: all but the address. TLS is for https URLs alone.
Result<> listen_all(net::Server& net, const std::vector<std::string>& urls,
                    const net::ListenAddress& how,
                    const std::vector<std::string>& advertised = {}) {
  for (const std::string& url : urls) {
    net::ListenAddress where = how;
    TRUSS_ASSIGN(where.address, listen_address(url));
    if (!wants_tls(url)) where.tls = nullptr;
    where.keeps_clients = is_private_socket(url, advertised);
    TRUSS_TRY(net.listen(where));
  }
  return {};
}

std::optional<std::uint64_t> free_bytes_in(const std::string& dir) {
  const auto space = disk::PosixVolumes().space(dir);
  return space ? std::optional(space->free_bytes) : std::nullopt;
}

peer::Options peer_options(const Options& given, MemberTls& tls) {
  peer::Options options;
  options.tls = [&tls] { return tls.peer_calls(); };
  options.dial_timeout = std::chrono::seconds(1) + given.server.election_timeout;
  options.snapshot_bytes_per_second = given.snapshot_send_rate;
  options.read_timeout = given.raft_read_timeout;
  options.write_timeout = given.raft_write_timeout;
  options.peer_urls = given.server.advertise_peer_urls;
  options.local_address = given.peer_local_address;
  return options;
}

net::ServerOptions peer_port_options(net::ServerOptions options, const peer::Options& peer) {
  options.reserved_descriptors = descriptor_reserves().peers;
  return peer::port_options(std::move(options), peer);
}

peer::Options resuming_snapshots(peer::Options options, FileSystem& files,
                                 const std::string& data_dir) {
  options.resume_snapshot = [&files, dir = datadir::DataDir::at(data_dir).snap] {
    return snap::DbReceiver::resume(files, dir);
  };
  return options;
}

/// The directory need not exist yet. A volume that reports no size passes.
Result<> check_database_fits(FileSystem& files, disk::Volumes& volumes, const std::string& data_dir,
                             std::uint64_t bytes) {
  std::string dir = datadir::DataDir::at(data_dir).snap;
  while (!exists(files, dir) && parent_path(dir) != dir) dir = parent_path(dir);
  const auto space = volumes.space(dir);
  if (!space || space->free_bytes >= bytes) return {};
  return fail(Code::kFailedPrecondition,
              "the cluster's database needs " + std::to_string(bytes) + " bytes, but " + data_dir +
                  " has only " + std::to_string(space->free_bytes) +
                  " bytes of free disk space; free some space or use a larger disk");
}

/// A repair may need these files much later, and must not wait for the writer of a pipe then.
Result<> read_piped_credentials(InputFiles& inputs, const rejoin::Credentials& credentials) {
  constexpr std::uint64_t kMaxBytes = 16u << 20;
  const net::TlsOptions& tls = credentials.tls;
  for (const std::string& path :
       {tls.cert_file, tls.key_file, tls.ca_file, credentials.password_file}) {
    if (is_stream(path)) TRUSS_TRY(inputs.read(path, kMaxBytes));
  }
  return {};
}

/// A member can start on existing files in a directory that it may not write, but it would exit
/// when it needs its next WAL segment or snapshot. etcd checks this too. `dir` need not exist.
Result<> check_writable(const std::string& dir) {
  if (::faccessat(AT_FDCWD, dir.c_str(), R_OK | W_OK | X_OK, AT_EACCESS) == 0 || errno != EACCES)
    return {};
  return fail(Code::kPermissionDenied,
              dir +
                  ": permission denied; make the member's user the owner of this directory and "
                  "its files, with permission to read and write them");
}

/// An alarm outlives a restart and a raised quota, and the line that announced it is then in an
/// earlier log.
void log_active_alarms(server::Server& server, Logger& logger) {
  const server::Status status = server.maintenance().status();
  for (const server::AlarmMember& alarm : server.maintenance().alarms()) {
    const std::string from = server::id_text(alarm.member);
    if (alarm.alarm == server::AlarmType::kNoSpace) {
      logger.warn(
          "an alarm is active, so the cluster rejects writes that need space; when every member "
          "has free space and is below its quota, run `etcdctl alarm disarm`",
          {{"alarm", "NOSPACE"},
           {"from", from},
           {"db-size-bytes", status.db_size_bytes},
           {"quota-size-bytes", status.quota_bytes}});
    } else if (alarm.alarm == server::AlarmType::kCorrupt) {
      logger.warn(
          "an alarm is active, so the cluster rejects requests for keys; replace the members whose "
          "data differs, and then run `etcdctl alarm disarm`",
          {{"alarm", "CORRUPT"}, {"from", from}});
    }
  }
}

}  // namespace

Member::Member(Options given, InputFiles& input_files, Logger& log)
    : options(std::move(given)),
      logger(log),
      inputs(input_files),
      peers(peer_thread, snapshot_thread, runtime, logger,
            resuming_snapshots(peer_options(options, tls), data_files, options.server.data_dir)) {}

Result<std::unique_ptr<Member>> Member::start(Options options, bool restarted, InputFiles& inputs,
                                              Logger& logger) {
  std::unique_ptr<Member> member(new Member(std::move(options), inputs, logger));
  // systemd's watchdog is already running, but a repair may take longer than it waits.
  if (restarted) member->start_watchdog([](const auto& answered) { answered(); });
  TRUSS_TRY(member->tls.load(member->options));
  {
    const EndAtStopSignal impatient;  // these wait for pipes, name servers and peers
    TRUSS_TRY(read_piped_credentials(inputs, member->options.rejoin_credentials));
    const auto claim = [&member] { return member->claim_resources(); };
    TRUSS_TRY(member->options.rejoin ? member->rejoin.prepare(claim) : claim());
    TRUSS_TRY(member->start_server());
  }
  member->server->on_removed([m = member.get()] {
    m->removed = true;
    raise_stop_signal();
  });
  member->server->on_ready([m = member.get()] { m->prepare(); });
  // A member that has lost data must not even serve maintenance requests, such as a snapshot.
  if (!exists(member->files, member->options.server.dir().lost_data())) {
    member->open_client_port_early();
  }
  return member;
}

Result<> Member::bind_peers() {
  peer_listeners =
      std::make_unique<net::Server>(peer_port_options(options.net, peer_options(options, tls)),
                                    peer_thread, runtime.clock(), logger);
  net::ListenAddress peer{.address = {},
                          .protocols = net::Protocols::kHttpOnly,
                          .tls = [this] { return tls.peers(); },
                          .rejection = "rejected connection on peer endpoint",
                          .shares_port = options.socket_reuse_port};
  if (options.tls.check_peer_addresses) {
    peer.check = [this](const net::CertificateNames& names, const std::string& address, auto done) {
      peer_addresses.check(names, address, std::move(done));
    };
  }
  return listen_all(*peer_listeners, options.listen_peer_urls, peer);
}

Result<> Member::bind() {
  const auto make = [this](net::ServerOptions limits, std::size_t reserved_descriptors,
                           std::size_t threads) {
    limits.io_threads = threads;
    limits.reserved_descriptors = reserved_descriptors;
    return std::make_unique<net::Server>(limits, runtime.clock(), logger, &runtime.turns());
  };
  // The memory account bounds the requests on the client ports, so these need no fixed share.
  net::ServerOptions accounted = options.net;
  accounted.max_unfinished_request_bytes = std::max(
      accounted.max_unfinished_request_bytes, net::ServerOptions().max_unfinished_request_bytes);
  client_listeners = make(accounted, descriptor_reserves().clients, options.client_threads);
  metrics_listeners = make(options.net, descriptor_reserves().metrics, 1);
  const bool http_apart = !options.listen_client_http_urls.empty();
  TRUSS_TRY(bind_peers());
  net::ListenAddress client{.address = {},
                            .tls = [this] { return tls.clients(); },
                            .shares_port = options.socket_reuse_port};
  if (http_apart) client.protocols = net::Protocols::kGrpcOnly;
  const std::vector<std::string>& advertised = options.server.advertise_client_urls;
  TRUSS_TRY(listen_all(*client_listeners, options.listen_client_urls, client, advertised));
  client.protocols = net::Protocols::kHttpOnly;
  TRUSS_TRY(listen_all(*client_listeners, options.listen_client_http_urls, client, advertised));
  return listen_all(*metrics_listeners, options.listen_metrics_urls, client);
}

Result<> Member::claim_resources() {
  TRUSS_TRY(bind());
  TRUSS_ASSIGN(tokens, auth::make_tokens(options.api.auth_token, options.api.auth_token_ttl, inputs,
                                         runtime, logger));
  return {};
}

Result<std::unique_ptr<rejoin::MembershipClient>> Member::connect_to_rejoin(
    const std::vector<std::string>& urls, cluster::ClusterId id) {
  const rejoin::Credentials& credentials = options.rejoin_credentials;
  if (!server) {
    TRUSS_ASSIGN(const auto peer,
                 rejoin::connect_to_cluster(inputs, runtime.clock(), credentials, urls, id));
    TRUSS_ASSIGN(const client::Status status, peer->status());
    TRUSS_TRY(check_database_fits(files, volumes, options.server.data_dir,
                                  static_cast<std::uint64_t>(status.db_size_bytes)));
  }
  return rejoin::grpc_connector(inputs, runtime.clock(), credentials)(urls, id);
}

Result<> Member::start_server() {
  const auto connect = [this](const std::string& url, cluster::ClusterId id) {
    return rejoin::connect_to_cluster(inputs, runtime.clock(), options.rejoin_credentials, {url},
                                      id);
  };
  const auto download = [this, connect](const std::string& url, cluster::ClusterId id,
                                        const std::string& path) {
    return connect(url, id).and_then(
        [&](const auto& peer) { return rejoin::download_snapshot(*peer, files, path); });
  };
  const auto has_quorum = [connect](const std::string& url, cluster::ClusterId id) {
    return connect(url, id)
        .and_then([](const auto& peer) { return peer->get("health"); })
        .has_value();
  };
  const auto restart = [this](std::string_view why) {
    if (!options.restart_command.empty())
      restart_process(options.restart_command, inputs.history(), why, logger);
  };
  const auto discard_database = [this] {
    discards_database = true;
    raise_stop_signal();
  };
  const auto is_deleted = [this](const std::string& path) {
    return deletion_check.is_deleted(path);
  };
  std::function<bool(std::uint64_t)> has_spare_memory;
  if (options.knows_spare_memory) {
    has_spare_memory = [this](std::uint64_t new_bytes) {
      const api::Api* const started = started_api;
      return started != nullptr && started->has_spare_memory(new_bytes);
    };
  }
  const datadir::DataDir paths = options.server.dir();
  for (const std::string& dir : {paths.snap, paths.wal}) TRUSS_TRY(check_writable(dir));
  TRUSS_ASSIGN(server,
               server::Server::start(
                   options.server,
                   {runtime, data_files, random, logger, process, peers, queries, *tokens,
                    &data_files, free_bytes_in, &early_peer_port, download, discard_database,
                    identify_file, restart, &logger, has_quorum, is_deleted, has_spare_memory}));
  for (const std::string& dir : {paths.member, paths.snap, paths.wal}) pinned_directories.pin(dir);
  warn_if_open(files, options.server.data_dir, logger);
  warn_if_open(files, options.server.wal_dir, logger);
  if (server->level() == server::CompatLevel::k34) {
    client_listeners->set_grpc_dialect(net::GrpcDialect::kGo126);
  }
  if (server->level() >= server::CompatLevel::k37) {
    for (net::Server* const listeners :
         {peer_listeners.get(), client_listeners.get(), metrics_listeners.get()}) {
      listeners->set_redirect_status(307);
    }
  }
  options.api.watch_threads = (options.client_threads + 1) / 2;
  options.api.peer_metrics = [this] { return peers.peer_metrics(); };
  options.api.certificates = [this] { return tls.certificates(); };
  api = std::make_unique<api::Api>(*server, runtime, logger, options.api);
  started_api = api.get();
  peers.install(*peer_listeners);
  api->guard_peer_port(*peer_listeners);
  api->install(*client_listeners);
  api->follow_serving_state(*client_listeners);
  api->install_metrics(*metrics_listeners);
  install_ui();
  if (options.enable_pprof) {
    profiles = std::make_unique<Profiles>(runtime);
    profiles->install(*client_listeners);
  }
  peer_listeners->start();
  metrics_listeners->start();
  return {};
}

void Member::install_ui() {
  ui::Options shown{.peer_metrics = options.api.peer_metrics,
                    .logger = &logger,
                    .certificates = options.api.certificates,
                    .usage = [this] { return api->usage(); },
                    .on_login = [this](const auto& login) { api->audit(login); },
                    .peer_calls = {.tls = [this] { return tls.peer_calls(); },
                                   .local_address = options.peer_local_address},
                    .common_names = options.api.common_names,
                    .metrics_pages = options.listen_metrics_urls};
  if (options.enable_ui) {
    const bool http_apart = !options.listen_client_http_urls.empty();
    shown.client_pages =
        http_apart ? options.listen_client_http_urls : options.server.advertise_client_urls;
  }
  ui = std::make_unique<ui::Ui>(*server, runtime, peer_thread, std::move(shown));
  ui->install_for_peers(*peer_listeners);
  ui->install_page(*metrics_listeners, ui::Visitors::kAnybody);
  ui->install_json(*metrics_listeners, ui::Visitors::kAnybody);
  ui->install_grpc(*client_listeners);
  if (options.enable_ui) {
    ui->install_page(*client_listeners, ui::Visitors::kClients);
  } else {
    ui::Ui::install_page_hint(*client_listeners);
  }
  // Without the gateway, a web page cannot read keys, so it must not read their names here.
  if (options.enable_ui || options.api.enable_grpc_gateway)
    ui->install_json(*client_listeners, ui::Visitors::kClients);
}

void Member::prepare() {
  const server::Status status = server->maintenance().status();
  const std::int64_t spare = status.db_size_bytes - status.db_in_use_bytes;
  const std::uint64_t threshold = options.bootstrap_defrag_threshold_bytes;
  if (threshold == 0) return serve();
  if (spare < 0 || static_cast<std::uint64_t>(spare) < threshold) {
    logger.info("Skipping defragmentation",
                {{"current-db-size-bytes", status.db_size_bytes},
                 {"current-db-size-in-use-bytes", status.db_in_use_bytes},
                 {"bootstrap-defrag-threshold-bytes", threshold}});
    return serve();
  }
  server->maintenance().defragment([this](const Result<>& done) {
    if (!done && done.error() == server::errors::stopped()) return;
    if (!done) {
      logger.warn(
          "failed to defragment the database at startup; continuing without defragmentation",
          {{"error", std::string_view(done.error().message)}});
    }
    serve();
  });
}

/// A member with a full disk cannot catch up, so it may not become ready for a long time. Neither
/// may one whose data differs, because it cannot lead. Its clients must be turned away meanwhile,
/// and its health checks need a response.
void Member::open_client_port_early() {
  const std::lock_guard lock(client_port_mutex);
  if (client_port_settled) return;
  const server::Status status = server->maintenance().status();
  if (status.serving.state == server::ServingState::kNotServing &&
      (status.disk_space == server::DiskSpace::kFull || server::is_isolated(status.serving))) {
    client_port_settled = true;
    return client_listeners->start();
  }
  peer_thread.post_at(runtime.clock().now() + kEarlyOpenCheck,
                      [this] { open_client_port_early(); });
}

void Member::serve() {
  {
    const std::lock_guard lock(client_port_mutex);
    if (!std::exchange(client_port_settled, true)) client_listeners->start();
  }
  logger.info("ready to serve client requests", {});
  log_doors();
  log_active_alarms(*server, logger);
  if (options.server.initial_cluster.size() > 1 && server->members()->size() == 1) {
    logger.warn(
        "this member is running as a one-member cluster. The other members in --initial-cluster "
        "are ignored, because that flag applies only to the first start. To grow the cluster and "
        "keep its data, add the other members with `etcdctl member add` (see "
        "docs/guides/membership.md)",
        {{"data-dir", std::string_view(options.server.data_dir)}});
  }
  notify_ready(peer_thread, runtime.clock());
  start_watchdog([this](std::function<void()> answered) {
    server->maintenance().raft_status(
        [answered = std::move(answered)](const raft::Status&) { answered(); });
  });
}

/// One line for each address where clients come in.
void Member::log_doors() {
  const auto log = [this](const std::vector<std::string>& urls, std::string_view traffic) {
    for (const std::string& url : urls) {
      logger.info(wants_tls(url)
                      ? "serving client traffic securely"
                      : "serving client traffic insecurely; this is strongly discouraged!",
                  {{"traffic", traffic}, {"address", std::string_view(url)}});
    }
  };
  log(options.listen_client_urls, options.listen_client_http_urls.empty() ? "grpc+http" : "grpc");
  log(options.listen_client_http_urls, "http");
}

void Member::start_watchdog(Watchdog::Probe probe) {
  const Duration interval = watchdog_interval();
  if (interval == Duration{}) return;
  watchdog = std::make_unique<Watchdog>(peer_thread, runtime.clock(), interval, std::move(probe),
                                        [this] { notify_alive(peer_thread, runtime.clock()); });
}

Member::~Member() {
  {
    const std::lock_guard lock(client_port_mutex);
    client_port_settled = true;
  }
  if (api) api->end_waiting_calls(kPatience);
  if (client_listeners) client_listeners->shutdown(kPatience, kDrainLimit, api::is_open_ended);
  if (api) api->await_withdrawals();
  if (metrics_listeners) metrics_listeners->stop();
  profiles.reset();
  if (ui) ui->stop();
  if (server) server->stop();  // open calls are answered before what they use goes
  watchdog.reset();
  peers.stop();
  if (peer_listeners) peer_listeners->stop();
  if (api) api->stop();
}

}  // namespace truss::member
