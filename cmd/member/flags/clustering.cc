#include "flags/groups.h"

namespace truss::member {
namespace {

using enum FlagType;
using enum FlagUse;
using enum server::CompatLevel;

constexpr Flag kClusteringFlags[] = {
    {"initial-advertise-peer-urls", kUrls, "http://localhost:2380", kHonoured,
     "Peer URLs to tell the cluster."},
    {"initial-cluster", kString, "default=http://localhost:2380", kHonoured,
     "Members of the new cluster: name=url,..."},
    {"initial-cluster-state", kNewOrExisting, "new", kHonoured, "new or existing."},
    {"initial-cluster-token", kString, "etcd-cluster", kHonoured, "Goes into the cluster id."},
    {"advertise-client-urls", kUrls, "http://localhost:2379", kHonoured,
     "Client URLs to tell the cluster."},
    {"discovery", kString, "", kHonoured,
     "URL of a v2 discovery service, where the founders of a cluster meet.", k34, k36},
    {"discovery-proxy", kString, "", kHonoured, "HTTP proxy to the service of --discovery.", k34,
     k36},
    {"discovery-token", kString, "", kHonoured,
     "Names the new cluster among those whose founders meet at --discovery-endpoints.", k36},
    {"discovery-endpoints", kString, "", kHonoured,
     "A running cluster where the founders of a new one meet.", k36},
    {"discovery-dial-timeout", kDuration, "2s", kHonoured, "How long it may take to connect there.",
     k36},
    {"discovery-request-timeout", kDuration, "5s", kHonoured,
     "How long to wait for an answer from there.", k36},
    {"discovery-keepalive-time", kDuration, "2s", kHonoured,
     "How long it may be silent before it is pinged.", k36},
    {"discovery-keepalive-timeout", kDuration, "6s", kHonoured, "How long to wait for its answer.",
     k36},
    {"discovery-insecure-transport", kBool, "true", kHonoured,
     "Speak plainly with it, unless a flag of TLS is given.", k36},
    {"discovery-insecure-skip-tls-verify", kBool, "false", kHonoured, "Take any certificate of it.",
     k36},
    {"discovery-cert", kString, "", kHonoured, "Certificate to show there.", k36},
    {"discovery-key", kString, "", kHonoured, "Its key.", k36},
    {"discovery-cacert", kString, "", kHonoured, "Authorities of its certificate.", k36},
    {"discovery-user", kString, "", kHonoured, "Whom to log in there as: NAME or NAME:PASSWORD.",
     k36},
    {"discovery-password", kString, "", kHonoured, "The password.", k36},
    {"discovery-fallback", kExitOrProxy, "exit", kWarned,
     "exit: the member ends when the discovered cluster is full, as there is no v2 proxy."},
    {"discovery-srv", kString, "", kHonoured,
     "Domain whose SRV records name the founders of a new cluster."},
    {"discovery-srv-name", kString, "", kHonoured,
     "What follows the names of these services, after a dash."},
    {"strict-reconfig-check", kBool, "true", kHonoured,
     "Refuse membership changes that would lose quorum."},
    {"rejoin", kBool, "false", kHonoured,
     "If this member has lost its data: remove its old identity, join as a learner, and vote again "
     "once caught up."},
    {"rejoin-user", kString, "", kHonoured, "User with the root role, as whom --rejoin logs in."},
    {"rejoin-password-file", kString, "", kHonoured, "File with that user's password."},
    {"rejoin-cert-file", kString, "", kHonoured,
     "Client certificate for --rejoin; default: the one shown to peers."},
    {"rejoin-key-file", kString, "", kHonoured, "Its key."},
    {"pre-vote", kBool, "", kHonoured, "Ask before standing for election; default on from 3.5."},
    {"auto-compaction-retention", kString, "0", kHonoured, "History to keep; 0: compact never."},
    {"auto-compaction-mode", kString, "periodic", kHonoured, "periodic or revision."},
    {"v2-deprecation", kString, "", kHonoured, "Has no effect: there is no v2 store.", k35},
    {"enable-v2", kBool, "false", kRefused, "Serve the v2 API.", k34, k35},
    {"experimental-enable-v2v3", kString, "", kRefused, "Serve the v2 API from v3 keys.", k34, k35},
    {"max-learners", kInt, "1", kHonoured, "Most learners of the cluster.", k36},
};

}  // namespace

std::span<const Flag> clustering_flags() { return kClusteringFlags; }

}  // namespace truss::member
