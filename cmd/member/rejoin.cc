#include "rejoin.h"

#include <algorithm>
#include <future>
#include <utility>

#include "options/urls.h"
#include "truss/common/saved_text.h"
#include "truss/server/errors.h"
#include "truss/server/lost_data.h"

namespace truss::member {
namespace {

constexpr Duration kRejoinQuestion = std::chrono::seconds(3);
constexpr Duration kRejoinPause = std::chrono::seconds(1);
constexpr Duration kRejoinLimit = std::chrono::minutes(1);
constexpr std::uint64_t kMostPasswordBytes = 4096;

/// The lists of those that answer at these peer URLs, all asked at once.
std::vector<cluster::PeerMembers> lists_at(cluster::PeerQueries& queries,
                                           const std::vector<std::string>& urls) {
  using Answer = Result<cluster::PeerMembers>;
  std::vector<std::future<Answer>> answers;
  for (const std::string& url : urls) {
    std::promise<Answer> promise;
    answers.push_back(promise.get_future());
    queries.members(url, kRejoinQuestion, [kept = std::move(promise)](Answer answer) mutable {
      kept.set_value(std::move(answer));
    });
  }
  std::vector<cluster::PeerMembers> out;
  for (auto& answer : answers) {
    if (Answer list = answer.get()) out.push_back(*std::move(list));
  }
  return out;
}

cluster::ClusterId founded_by(const server::Config& config) {
  std::vector<raft::NodeId> ids;
  for (const auto& [name, urls] : config.initial_cluster) {
    ids.push_back(cluster::compute_member_id(urls, config.initial_cluster_token));
  }
  return cluster::compute_cluster_id(std::move(ids));
}

/// An election, peers connected for under five seconds, or a list of members that was behind.
bool may_pass_soon(const Error& error) {
  return error.code == Code::kUnavailable || error.code == Code::kDeadlineExceeded ||
         error.message == server::errors::member_not_found().message ||
         error.message.ends_with("Peer URLs already exists");
}

/// Where no flag says otherwise, as this member calls its peers.
net::TlsOptions rejoin_tls(const Options& options) {
  const net::TlsOptions& peer = options.tls.peer_calls;
  const bool own = !options.rejoin.cert_file.empty();
  net::TlsOptions tls;
  tls.ca_file = options.client_tls.ca_file.empty() ? peer.ca_file : options.client_tls.ca_file;
  tls.cert_file = own ? options.rejoin.cert_file : peer.cert_file;
  tls.key_file = own ? options.rejoin.key_file : peer.key_file;
  tls.skip_verify = options.tls.auto_clients;
  return tls;
}

Result<std::string> read_password(FileSystem& files, const std::string& path) {
  const auto text = read_file(files, path, kMostPasswordBytes).map(decode_saved_text);
  if (!text) return fail(Code::kInvalidArgument, "--rejoin-password-file: " + text.error().message);
  return text->substr(0, text->find_first_of("\r\n"));
}

}  // namespace

Rejoin::Rejoin(Options& options, FileSystem& files, Clock& clock, Logger& logger, Pause pause)
    : options_(options),
      config_(options.server),
      files_(files),
      clock_(clock),
      logger_(logger),
      pause_(std::move(pause)),
      member_dir_(join_path(config_.data_dir, "member")),
      wal_dir_(config_.wal_dir.empty() ? join_path(member_dir_, "wal") : config_.wal_dir),
      voter_mark_(join_path(member_dir_, "rejoin-as-voter")),
      learner_mark_(join_path(member_dir_, "rejoin-as-learner")) {}

Result<> Rejoin::prepare(cluster::PeerQueries& queries) {
  if (!options_.rejoin.wanted || has_data()) return {};
  const bool begun = exists(files_, voter_mark_) || exists(files_, learner_mark_);
  const auto known = find_cluster(queries);
  if (!known && !begun) return {};
  if (!known) {
    return fail(Code::kUnavailable,
                "--rejoin: no other member of --initial-cluster answers; start them first");
  }
  const auto old =
      std::find_if(known->members.begin(), known->members.end(),
                   [this](const auto& m) { return is_self(m.peer_urls) && server::has_run(m); });
  const bool listed = old != known->members.end();
  if (!listed && !begun) return {};
  TRUSS_TRY(check_not_running(queries));
  TRUSS_TRY(begin(exists(files_, voter_mark_) || (listed && !old->is_learner)));
  logger_.warn("this member has lost its data; rejoining as a learner",
               {{"data-dir", config_.data_dir}});
  const auto done = insist(*known, [this](client::Client& c) { return replace_identity(c); });
  if (done) return {};
  return fail(
      done.error().code,
      "--rejoin: " + done.error().message +
          "; it takes a majority without this member, room for a learner, and the right to change "
          "members (--rejoin-user, --rejoin-cert-file); the next start goes on from here");
}

bool Rejoin::has_data() const {
  if (exists(files_, server::lost_data_mark(config_))) return false;
  const auto names = files_.list(wal_dir_);
  if (!names && names.error().code != Code::kNotFound) return true;  // the start will say why
  const auto is_segment = [](const std::string& name) { return name.ends_with(".wal"); };
  return (names && std::any_of(names->begin(), names->end(), is_segment)) ||
         exists(files_, join_path(member_dir_, "snap/db"));
}

bool Rejoin::is_self(const std::vector<std::string>& peer_urls) const {
  const auto same = [&](const std::vector<std::string>& own) {
    return std::is_permutation(own.begin(), own.end(), peer_urls.begin(), peer_urls.end());
  };
  const auto initial = config_.initial_cluster.find(config_.name);
  return same(config_.advertise_peer_urls) ||
         (initial != config_.initial_cluster.end() && same(initial->second));
}

/// Who is told to found a cluster leaves another one at the same addresses alone.
std::optional<cluster::PeerMembers> Rejoin::find_cluster(cluster::PeerQueries& queries) const {
  std::vector<std::string> others;
  for (const auto& [name, urls] : config_.initial_cluster) {
    if (name != config_.name) others.insert(others.end(), urls.begin(), urls.end());
  }
  for (cluster::PeerMembers& list : lists_at(queries, others)) {
    const bool meant = !config_.new_cluster || list.cluster == founded_by(config_);
    if (meant && std::any_of(list.members.begin(), list.members.end(), server::has_run)) {
      return std::move(list);
    }
  }
  return std::nullopt;
}

Result<> Rejoin::check_not_running(cluster::PeerQueries& queries) const {
  std::vector<std::string> own = config_.advertise_peer_urls;
  if (const auto it = config_.initial_cluster.find(config_.name);
      it != config_.initial_cluster.end()) {
    own.insert(own.end(), it->second.begin(), it->second.end());
  }
  if (lists_at(queries, own).empty()) return {};
  return fail(Code::kFailedPrecondition,
              "--rejoin: " + config_.name +
                  " is running: it answers at its peer URL; stop it first, or check --name");
}

/// Leaves the mark, and clears what was founded by mistake.
Result<> Rejoin::begin(bool voter) {
  const bool was_there = exists(files_, config_.data_dir);
  TRUSS_TRY(make_dirs(files_, member_dir_));
  TRUSS_TRY(files_.open(voter ? voter_mark_ : learner_mark_, {.write = true, .create = true}));
  if (const std::string lost = server::lost_data_mark(config_); exists(files_, lost)) {
    TRUSS_TRY(remove_all(files_, wal_dir_));
    TRUSS_TRY(files_.sync_dir(parent_path(wal_dir_)));
    TRUSS_TRY(remove_all(files_, join_path(member_dir_, "snap")));
    TRUSS_TRY(files_.sync_dir(member_dir_));
    TRUSS_TRY(files_.remove(lost));
  }
  TRUSS_TRY(files_.sync_dir(member_dir_));
  if (!was_there) TRUSS_TRY(files_.sync_dir(parent_path(config_.data_dir)));
  return files_.sync_dir(config_.data_dir);
}

/// Goes by what the cluster lists now, so it may be repeated after a failure at any step.
Result<> Rejoin::replace_identity(client::Client& client) {
  TRUSS_ASSIGN(const auto members, client.members());
  const auto self = std::find_if(members.begin(), members.end(),
                                 [this](const auto& m) { return is_self(m.peer_urls); });
  const bool listed = self != members.end();
  const bool old = listed && !self->client_urls.empty();
  if (old) {
    TRUSS_TRY(client.remove_member(self->id));
    logger_.info("removed this member's old identity", {{"member-id", cluster::id_text(self->id)}});
  }
  if (old || !listed) {
    const auto initial = config_.initial_cluster.find(config_.name);
    const bool named = initial != config_.initial_cluster.end();
    TRUSS_TRY(client.add_member(named ? initial->second : config_.advertise_peer_urls, true));
  }
  TRUSS_ASSIGN(const auto after, client.members());
  join(after);
  return {};
}

/// The others go by their ids: names may repeat, or be empty.
void Rejoin::join(const std::vector<client::Member>& members) {
  cluster::InitialCluster all;
  for (const client::Member& m : members) {
    all[is_self(m.peer_urls) ? config_.name : cluster::id_text(m.id)] = m.peer_urls;
  }
  config_.initial_cluster = std::move(all);
  config_.new_cluster = false;
  (void)pause_(kRejoinPause);  // the start asks any of them, which must have applied the change
}

void Rejoin::promote(const server::Server& self) {
  if (!options_.rejoin.wanted) return;
  const auto promotion = [&](client::Client& client) {
    const Result<> done = client.promote_member(self.member_id().value());
    const bool votes =
        !done && done.error().message == server::errors::member_not_learner().message;
    return votes ? Result<>() : done;
  };
  (void)files_.remove(learner_mark_);
  if (!exists(files_, voter_mark_)) return;
  std::string said;
  while (pause_(kRejoinPause)) {
    const Result<> done = ask_any({self.cluster_id(), *self.members()}, promotion);
    if (done) {
      (void)files_.remove(voter_mark_);
      return logger_.info("rejoined: this member has caught up and votes again");
    }
    if (std::exchange(said, done.error().message) != done.error().message) {
      logger_.info("still a learner; asking again to be promoted", {{"reason", said}});
    }
  }
}

Result<> Rejoin::insist(const cluster::PeerMembers& known, const Request& request) {
  const MonoTime until = clock_.now() + kRejoinLimit;
  std::string said;
  for (;;) {
    Result<> done = ask_any(known, request);
    if (done || !may_pass_soon(done.error()) || clock_.now() >= until) return done;
    if (std::exchange(said, done.error().message) != done.error().message) {
      logger_.warn("can't rejoin yet; trying again", {{"error", said}});
    }
    if (!pause_(kRejoinPause)) return done;
  }
}

/// The other voters in turn, until one of them does it or refuses for good.
Result<> Rejoin::ask_any(const cluster::PeerMembers& known, const Request& request) {
  Result<> last = fail(Code::kUnavailable, "no other voter has a client URL");
  for (const cluster::Member& other : known.members) {
    if (other.is_learner || is_self(other.peer_urls)) continue;
    for (const std::string& url : other.client_urls) {
      last = connect(url, known.cluster).and_then([&](const auto& client) {
        return request(*client);
      });
      if (last || !may_pass_soon(last.error()) || !pause_(Duration::zero())) return last;
    }
  }
  return last;
}

Result<std::unique_ptr<client::Client>> Rejoin::connect(const std::string& url,
                                                        cluster::ClusterId id) {
  client::ClientOptions how;
  if (wants_tls(url)) {
    TRUSS_ASSIGN(how.channel.tls, net::TlsContext::load(files_, rejoin_tls(options_)));
  }
  auto client = std::make_unique<client::Client>(clock_, url, how);
  if (!options_.rejoin.user.empty()) {
    TRUSS_ASSIGN(const std::string password, read_password(files_, options_.rejoin.password_file));
    TRUSS_TRY(client->authenticate(options_.rejoin.user, password));
  }
  // From here a URL like http://localhost:2379 may lead to another cluster.
  TRUSS_ASSIGN(const client::Status status, client->status());
  if (status.header.cluster_id == id.value()) return client;
  return fail(Code::kUnavailable, url + " leads to another cluster");
}

}  // namespace truss::member
