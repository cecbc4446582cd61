// Each row has a flag's name, type, default, handling and help text, optionally followed by the
// first and the last etcd release that know the flag (k36 is 3.6). See Flag in flag_table.h.

#include "flags/groups.h"

namespace truss::member {
namespace {

using enum FlagType;
using enum FlagUse;
using enum server::CompatLevel;

constexpr Flag kMemberFlags[] = {
    {"name", kString, "default", kHonoured,
     "Name of this member. It must be unique in the cluster and match this member's entry in "
     "--initial-cluster."},
    {"data-dir", kString, "", kHonoured,
     "Directory that holds the database and the write-ahead log. The data is not encrypted, so "
     "restrict access to the directory. The default is NAME.etcd, where NAME is the value of "
     "--name."},
    {"wal-dir", kString, "", kHonoured,
     "Directory for the write-ahead log (WAL), for example on a dedicated disk. The default is "
     "member/wal in the data directory."},
    {"compat", kString, "", kHonoured,
     "Compatibility level: the etcd release (3.4 to 3.8) that this member behaves as. "
     "Level 3.8 is provisional. "
     "The default is the level of the data directory or of the cluster being joined, and 3.6 for a "
     "new cluster. In an archive or image that is built for one etcd release, the default is "
     "always that release."},
    {"snapshot-count", kUint, "", kHonoured,
     "Number of applied log entries between two raft snapshots on disk. The default is 10000 at "
     "compatibility level 3.6 and later, and 100000 at earlier levels."},
    {"snapshot-catchup-entries", kUint, "5000", kHonoured,
     "Number of log entries kept in memory after a snapshot, so that a slow follower can catch up "
     "without receiving the whole database.",
     k36},
    {"experimental-snapshot-catchup-entries", kUint, "5000", kHonoured,
     "Deprecated alias of --snapshot-catchup-entries: the number of log entries kept in memory for "
     "slow followers.",
     k35, k36},
    {"snapshot-send-rate", kUintSize, "0", kHonoured,
     "Maximum rate, in bytes per second, at which a database snapshot is sent to one peer. 0 means "
     "no limit."},
    {"heartbeat-interval", kUint, "100", kHonoured,
     "Time, in milliseconds, between the leader's heartbeats."},
    {"election-timeout", kUint, "1000", kHonoured,
     "Time, in milliseconds, that a follower waits without hearing from a leader before it starts "
     "an election. Must be at least 5 times --heartbeat-interval and at most 50000."},
    {"initial-election-tick-advance", kBool, "true", kHonoured,
     "Shorten the first election timeout after startup, so that a starting cluster elects a leader "
     "sooner."},
    {"listen-peer-urls", kUrls, "http://localhost:2380", kHonoured,
     "Comma-separated URLs on which to listen for other members. Anyone who can connect can act as "
     "a member, unless the URLs use https and peer certificates are required."},
    {"listen-client-urls", kUrls, "http://localhost:2379", kHonoured,
     "Comma-separated URLs on which to listen for clients. Traffic on http URLs is unencrypted, "
     "and any client has full access unless authentication or client certificates are required."},
    {"listen-client-http-urls", kUrls, "", kHonoured,
     "Comma-separated URLs on which to serve HTTP client requests separately. If set, "
     "--listen-client-urls serves only gRPC. By default, --listen-client-urls serves both."},
    {"max-snapshots", kUint, "5", kHonoured,
     "Maximum number of raft snapshot (.snap) files to keep. 0 keeps all files.", k34, k37},
    {"max-wals", kUint, "5", kHonoured,
     "Number of write-ahead log files to keep; files that recovery still needs are never deleted. "
     "0 keeps all files."},
    {"memory-mlock", kBool, "false", kHonoured,
     "Lock the member's memory pages in RAM once they are used, so that they are never swapped "
     "out. Requires a sufficient memlock limit (ulimit -l).",
     k36},
    {"experimental-memory-mlock", kBool, "false", kHonoured,
     "Deprecated alias of --memory-mlock: lock the member's memory pages in RAM.", k35, k36},
    {"quota-backend-bytes", kIntSize, "0", kHonoured,
     "Maximum size of the database file, in bytes. Above this size, the member raises the NOSPACE "
     "alarm and the cluster rejects puts. 0 means 2 GiB; a negative value disables the quota."},
    {"backend-bbolt-freelist-type", kString, "map", kHonoured,
     "Data structure that tracks the free pages of the database: map or array.", k35},
    {"experimental-backend-bbolt-freelist-type", kString, "array", kHonoured,
     "Deprecated alias of --backend-bbolt-freelist-type: the data structure (map or array) that "
     "tracks free database pages.",
     k34, k36},
    {"backend-batch-interval", kDuration, "0s", kHonoured,
     "Maximum time before applied changes are committed to the database file. 0 means 100ms. "
     "A longer interval saves disk writes, but a copy of the file then lacks more writes."},
    {"backend-batch-limit", kInt, "0", kHonoured,
     "Maximum number of operations in one commit to the database file. 0 means 10000."},
    {"auto-defrag", kBool, "true", kHonoured,
     "Shrink the database file automatically, in the background, when at least a fifth of it is "
     "free."},
    {"scrub-bytes-per-second", kUintSize, "2097152", kHonoured,
     "Maximum rate, in bytes per second, at which the member reads its database from the disk in "
     "the background to verify the checksums. 0 disables this check; reads are still verified."},
    {"map-populate", kBool, "true", kHonoured,
     "After a start that did not read the whole database, read it into the page cache and verify "
     "it in the background."},
    {"max-txn-ops", kUint, "128", kHonoured, "Maximum number of operations in one transaction."},
    {"max-request-bytes", kUintSize, "1572864", kHonoured,
     "Maximum size of a client request, in bytes."},
    {"client-fairness", kBool, "true", kHonoured,
     "Serve clients' requests fairly by cost, so that a heavy client waits instead of the others. "
     "If false, requests start in order of arrival."},
    {"turn-clients-away", kBool, "true", kHonoured,
     "Close client connections while this member cannot serve requests but a majority can, so that "
     "clients move to other members. If false, their requests wait or fail here, as in etcd."},
    {"max-concurrent-streams", kUint32, "4294967295", kHonoured,
     "Maximum number of concurrent HTTP/2 streams (requests and watch streams) on one client "
     "connection."},
    {"grpc-keepalive-min-time", kDuration, "5s", kHonoured,
     "Minimum time that a client must wait between keepalive pings. Clients that ping more often "
     "are disconnected."},
    {"grpc-keepalive-interval", kDuration, "2h0m0s", kHonoured,
     "Idle time after which the member pings a client to check that the connection is alive."},
    {"grpc-keepalive-timeout", kDuration, "20s", kHonoured,
     "Time to wait for a client's response to a keepalive ping before closing the connection."},
    {"socket-reuse-port", kBool, "false", kHonoured,
     "Set SO_REUSEPORT on listening sockets. Other processes of the same user can then listen on "
     "the same ports and receive some of the connections.",
     k35},
    {"socket-reuse-address", kBool, "false", kHonoured,
     "Sets SO_REUSEADDR in etcd. Truss ignores this flag, because it can always reuse its ports "
     "immediately after a restart.",
     k35},
    {"enable-grpc-gateway", kBool, "true", kHonoured,
     "Serve the v3 API as JSON over HTTP, under /v3/ on the client URLs."},
    {"enable-ui", kBool, "false", kHonoured,
     "Also serve the status page /ui on the client URLs, where clients can then see the cluster's "
     "state. Without this flag, only --listen-metrics-urls serves the page."},
    {"raft-read-timeout", kDuration, "5s", kHonoured,
     "Close a peer connection after receiving nothing on it for this long. Values below 5s are "
     "raised to 5s.",
     k35},
    {"raft-write-timeout", kDuration, "5s", kHonoured,
     "Close a peer connection after a write to it has been blocked for this long. Values below 5s "
     "are raised to 5s.",
     k35},
    {"feature-gates", kFeatureGates, "", kHonoured,
     "Comma-separated NAME=true or NAME=false pairs that turn optional features on or off, for "
     "example InitialCorruptCheck=true,LeaseCheckpoint=true. By default, each feature is set as in "
     "etcd.",
     k36},
};

}  // namespace

std::span<const Flag> member_flags() { return kMemberFlags; }

}  // namespace truss::member
