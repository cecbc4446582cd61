// Each row has a flag's name, type, default, handling and help text, optionally followed by the
// first and the last etcd release that know the flag (k36 is 3.6). See Flag in flag_table.h.

#include "flags/groups.h"

namespace truss::member {
namespace {

using enum FlagType;
using enum FlagUse;
using enum server::CompatLevel;

constexpr Flag kClusteringFlags[] = {
    {"initial-advertise-peer-urls", kUrls, "http://localhost:2380", kHonoured,
     "Comma-separated URLs at which other members reach this member. The cluster stores them when "
     "the member is added; to change them later, run etcdctl member update."},
    {"initial-cluster", kString, "default=http://localhost:2380", kHonoured,
     "All members of the cluster, as comma-separated NAME=PEER_URL pairs. Applies only to the "
     "first start, on an empty data directory."},
    {"initial-cluster-state", kNewOrExisting, "new", kHonoured,
     "Whether a member with an empty data directory bootstraps a new cluster (new) or joins a "
     "running cluster (existing)."},
    {"initial-cluster-token", kString, "etcd-cluster", kHonoured,
     "Text from which the IDs of a new cluster and its members are derived. Use a different token "
     "for each cluster, so that clusters cannot be confused. The token is not a secret."},
    {"advertise-client-urls", kUrls, "http://localhost:2379", kHonoured,
     "Comma-separated URLs at which clients reach this member, as published in the member list. "
     "Required if --listen-client-urls is set."},
    {"discovery", kString, "", kHonoured,
     "URL of a v2 discovery service through which the initial members of a new cluster find each "
     "other. Deprecated: use --discovery-endpoints. By default, v2 discovery is off.",
     k34, k36},
    {"discovery-proxy", kString, "", kHonoured,
     "URL of an HTTP proxy through which to reach the v2 discovery service (--discovery). By "
     "default, no proxy is set.",
     k34, k36},
    {"discovery-token", kString, "", kHonoured,
     "Name under which the initial members of a new cluster register at --discovery-endpoints. Use "
     "a different token for each cluster. No default.",
     k36},
    {"discovery-endpoints", kString, "", kHonoured,
     "Comma-separated client endpoints of a running cluster through which the initial members of a "
     "new cluster find each other. Requires --discovery-token. By default, v3 discovery is off.",
     k36},
    {"discovery-dial-timeout", kDuration, "2s", kHonoured,
     "Timeout for connecting to a discovery endpoint.", k36},
    {"discovery-request-timeout", kDuration, "5s", kHonoured,
     "Timeout for each request to a discovery endpoint.", k36},
    {"discovery-keepalive-time", kDuration, "2s", kHonoured,
     "Idle time before etcd pings a discovery endpoint. Truss accepts this flag for compatibility "
     "and ignores it.",
     k36},
    {"discovery-keepalive-timeout", kDuration, "6s", kHonoured,
     "Time that etcd waits for a discovery endpoint to respond to a ping. Truss accepts this flag "
     "for compatibility and ignores it.",
     k36},
    {"discovery-insecure-transport", kBool, "true", kHonoured,
     "Connect to discovery endpoints without TLS, unless an endpoint uses https:// or a discovery "
     "TLS flag is set. Without TLS, the discovery password is sent unencrypted.",
     k36},
    {"discovery-insecure-skip-tls-verify", kBool, "false", kHonoured,
     "Do not verify the certificates of discovery endpoints. Insecure: use only in tests.", k36},
    {"discovery-cert", kString, "", kHonoured,
     "Client certificate (PEM) to present to discovery endpoints. By default, no certificate is "
     "presented.",
     k36},
    {"discovery-key", kString, "", kHonoured, "Private key (PEM) for --discovery-cert. No default.",
     k36},
    {"discovery-cacert", kString, "", kHonoured,
     "CA certificates (PEM) for verifying discovery endpoints. By default, the system's CA "
     "certificates are used.",
     k36},
    {"discovery-user", kString, "", kHonoured,
     "User for logging in to the discovery cluster, as NAME or NAME:PASSWORD. Other local users "
     "can briefly see a password on the command line. By default, the member does not log in.",
     k36},
    {"discovery-password", kString, "", kHonoured,
     "Password for --discovery-user. Other local users can briefly see it on the command line, so "
     "prefer ETCD_DISCOVERY_PASSWORD. No default.",
     k36},
    {"discovery-fallback", kExitOrProxy, "exit", kWarned,
     "What etcd does when the discovered cluster is already full: exit or proxy. Truss has no v2 "
     "proxy and always exits."},
    {"discovery-srv", kString, "", kHonoured,
     "DNS domain whose SRV records list the initial members of a new cluster. By default, DNS "
     "discovery is off."},
    {"discovery-srv-name", kString, "", kHonoured,
     "Suffix of the SRV service names that --discovery-srv looks up, as in "
     "_etcd-server-SUFFIX._tcp. By default, there is no suffix."},
    {"strict-reconfig-check", kBool, "true", kHonoured,
     "Reject membership changes that would make the cluster lose quorum."},
    {"rejoin", kBool, "false", kHonoured,
     "If this member has lost its data, replace it automatically: remove its old ID from the "
     "cluster, add it as a learner, and promote it when it has caught up."},
    {"rejoin-user", kString, "", kHonoured,
     "User with the root role that --rejoin logs in as when authentication is enabled. Requires "
     "--rejoin-password-file. By default, --rejoin does not log in."},
    {"rejoin-password-file", kString, "", kHonoured,
     "File that contains the password of --rejoin-user. The password gives root access, so make "
     "the file readable only by the member. No default."},
    {"rejoin-cert-file", kString, "", kHonoured,
     "Client certificate (PEM) that --rejoin presents to the client URLs of other members. By "
     "default, the peer certificate is used."},
    {"rejoin-key-file", kString, "", kHonoured,
     "Private key (PEM) for --rejoin-cert-file. No default."},
    {"pre-vote", kBool, "", kHonoured,
     "Check that a majority would vote for this member before starting an election, so that a "
     "reconnecting member does not disrupt the leader. On by default."},
    {"auto-compaction-retention", kString, "0", kHonoured,
     "How much key history automatic compaction keeps: a duration (30m) or a number of hours with "
     "--auto-compaction-mode=periodic, or a number of revisions with "
     "--auto-compaction-mode=revision. 0 disables automatic compaction."},
    {"auto-compaction-mode", kString, "periodic", kHonoured,
     "Whether --auto-compaction-retention is a length of time (periodic) or a number of revisions "
     "(revision)."},
    {"v2-deprecation", kString, "", kHonoured,
     "Truss has no v2 store, and refuses to run on data with v2 keys. The values "
     "write-only-drop-data and write-only-skip-check permit that, and delete those keys for good. "
     "etcd's other values have no effect. No default.",
     k34, k37},
    {"enable-v2", kBool, "false", kRefused,
     "Enables the v2 API in etcd. Truss refuses to start if this flag is true.", k34, k35},
    {"experimental-enable-v2v3", kString, "", kRefused,
     "Key prefix under which etcd emulates the v2 API. Truss refuses to start if this flag is set.",
     k34, k35},
    {"max-learners", kInt, "1", kHonoured,
     "Maximum number of learners (non-voting members) in the cluster.", k36},
};

}  // namespace

std::span<const Flag> clustering_flags() { return kClusteringFlags; }

}  // namespace truss::member
