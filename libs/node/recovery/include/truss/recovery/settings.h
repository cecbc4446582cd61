#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "truss/apply/vocabulary.h"
#include "truss/cluster/extension.h"
#include "truss/cluster/initial_cluster.h"
#include "truss/cluster/peer_queries.h"
#include "truss/common/clock.h"
#include "truss/common/executor.h"
#include "truss/common/file_identity.h"
#include "truss/common/log.h"
#include "truss/common/process.h"
#include "truss/datadir/data_dir.h"
#include "truss/recovery/peer_messages.h"

/// The configuration and the services that recovery needs from the member or tool that uses it.
namespace truss::recovery {

using namespace apply;
using cluster::canonical_urls;
using cluster::ClusterId;
using cluster::InitialCluster;
using datadir::DataDir;

/// The term of the entries that a bootstrap or a restore writes. No leader ever has this term.
inline constexpr raft::Term kBootstrapTerm{1};

/// The part of a member's configuration that decides how its directory is opened and repaired.
struct Settings {
  std::string name = "default";
  std::string data_dir = "default.etcd";
  std::string wal_dir;  ///< empty: `<data_dir>/member/wal`
  std::vector<std::string> advertise_peer_urls = {"http://localhost:2380"};
  InitialCluster initial_cluster;  ///< empty: this member alone, at its advertised peer URLs
  std::string initial_cluster_token = "etcd-cluster";
  bool new_cluster = true;         ///< `--initial-cluster-state`: new, otherwise existing
  bool force_new_cluster = false;  ///< make this member the only one, keeping its data
  bool drop_v2_keys = false;       ///< start although the files hold v2 keys, which are then lost

  /// Release to present; nullopt keeps the directory's level (3.6 for a new directory).
  std::optional<CompatLevel> compat;
  Duration heartbeat_interval = std::chrono::milliseconds(100);  ///< one raft tick
  Duration election_timeout = std::chrono::milliseconds(1000);

  std::uint64_t wal_segment_bytes = 64'000'000;
  std::uint64_t wal_min_skipped_bytes = 2 << 20;  ///< A start that would skip less reads it all.
  bool map_populate = true;                       ///< warm the page cache after a start
  bool unsafe_no_fsync = false;                   ///< Caution: an acknowledged write may be lost
  bool initial_corrupt_check = false;  ///< compare data with the other members before serving
  unsigned processors = 1;             ///< the number of threads that read the files at a start
  bool auto_repair = true;             ///< replace corrupt data with good copies
  std::uint32_t max_repairs = 10;      ///< in 24 hours; after that, the disk is considered failing
  /// How long a start waits for unreachable peers that may have a good copy of its corrupt data.
  Duration repair_timeout = std::chrono::minutes(5);

  DataDir dir() const { return DataDir::at(data_dir, wal_dir); }
  /// How long a proposal or a linearizable read may take: 5 s plus two election timeouts.
  Duration request_timeout() const { return std::chrono::seconds(5) + 2 * election_timeout; }
};

/// The system interfaces and the ways to other members. Without the optional ones, a repair uses
/// only the member's own files. server::Environment describes each field.
struct Services {
  Runtime& runtime;
  FileSystem& files;
  Logger& logger;
  Process& process;
  cluster::PeerQueries& queries = cluster::NullPeerQueries::instance();
  std::optional<std::uint64_t> (*free_bytes)(const std::string& dir) = nullptr;
  cluster::ExtensionPort* extension_port = nullptr;
  std::function<Result<>(const std::string& client_url, ClusterId cluster, const std::string& path)>
      download_database{};
  IdentifyFile identify_file = nullptr;
  std::function<bool(const std::string& client_url, ClusterId cluster)> has_quorum{};
};

/// Returns the members of `--initial-cluster`, sorted by ID. Errors: a URL occurs twice.
Result<std::vector<Member>> configured_members(const Settings& config);
/// Returns the ID of the cluster that these members bootstrap.
ClusterId cluster_id(const std::vector<Member>& founders);
/// Returns the entries with which `config` bootstraps `cluster`, or none if it describes another
/// cluster.
std::vector<raft::Entry> bootstrap_entries(const Settings& config, ClusterId cluster);

}  // namespace truss::recovery
