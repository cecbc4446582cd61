// Each row has a flag's name, type, default, handling and help text, optionally followed by the
// first and the last etcd release that know the flag (k36 is 3.6). See Flag in flag_table.h.

#include "flags/groups.h"

namespace truss::member {
namespace {

using enum FlagType;
using enum FlagUse;
using enum server::CompatLevel;

constexpr Flag kMaintenanceFlags[] = {
    {"corrupt-check-time", kDuration, "0s", kHonoured,
     "Interval at which the leader compares a hash of all data across members and raises the "
     "CORRUPT alarm on a mismatch. 0 disables the check.",
     k36},
    {"experimental-corrupt-check-time", kDuration, "0s", kHonoured,
     "Deprecated alias of --corrupt-check-time: the interval at which the leader compares the "
     "members' data. 0 disables the check.",
     k34, k36},
    {"experimental-initial-corrupt-check", kBool, "false", kHonoured,
     "At startup, compare this member's data with the other members' data, and refuse to start if "
     "they differ. Equivalent to the feature gate InitialCorruptCheck.",
     k34, k36},
    {"compact-hash-check-time", kDuration, "1m0s", kHonoured,
     "Interval at which the leader compares the hashes that members computed during compaction. "
     "Requires --feature-gates=CompactHashCheck=true.",
     k36},
    {"experimental-compact-hash-check-enabled", kBool, "false", kHonoured,
     "Make the leader compare the hashes that members computed during compaction, and raise the "
     "CORRUPT alarm on a mismatch. Equivalent to the feature gate CompactHashCheck.",
     k35, k36},
    {"experimental-compact-hash-check-time", kDuration, "1m0s", kHonoured,
     "Deprecated alias of --compact-hash-check-time: the interval at which the leader compares the "
     "members' compaction hashes.",
     k35, k36},
    {"compaction-batch-limit", kInt, "1000", kHonoured,
     "Maximum number of revisions that compaction processes in one batch.", k36},
    {"experimental-compaction-batch-limit", kInt, "1000", kHonoured,
     "Deprecated alias of --compaction-batch-limit: the maximum number of revisions in one "
     "compaction batch.",
     k34, k36},
    {"compaction-sleep-interval", kDuration, "10ms", kHonoured,
     "Pause between two compaction batches.", k36},
    {"experimental-compaction-sleep-interval", kDuration, "10ms", kHonoured,
     "Deprecated alias of --compaction-sleep-interval: the pause between two compaction batches.",
     k35, k36},
    {"watch-progress-notify-interval", kDuration, "10m0s", kHonoured,
     "Interval between progress notifications on idle watches that requested them. Values below "
     "100ms are raised to 100ms.",
     k36},
    {"experimental-watch-progress-notify-interval", kDuration, "10m0s", kHonoured,
     "Deprecated alias of --watch-progress-notify-interval: the interval between progress "
     "notifications on idle watches.",
     k34, k36},
    {"experimental-enable-lease-checkpoint", kBool, "false", kHonoured,
     "Periodically replicate the remaining TTL of long leases, so that a leader change does not "
     "reset it. Equivalent to the feature gate LeaseCheckpoint.",
     k34, k36},
    {"experimental-enable-lease-checkpoint-persist", kBool, "false", kHonoured,
     "Store the remaining TTL of leases in the database, so that a restart does not reset it. "
     "Requires --experimental-enable-lease-checkpoint.",
     k34, k36},
    {"experimental-txn-mode-write-with-shared-buffer", kBool, "true", kWarned,
     "Selects the buffer that etcd's write transactions read from. Truss has no such setting.", k35,
     k36},
    {"experimental-stop-grpc-service-on-defrag", kBool, "false", kHonoured,
     "Report NOT_SERVING in the gRPC health service during defragmentation, so that clients switch "
     "to another member. Equivalent to the feature gate StopGRPCServiceOnDefrag.",
     k35, k36},
    {"bootstrap-defrag-threshold-megabytes", kUintSize, "0", kHonoured,
     "Defragment the database at startup if that would free at least this many MiB. 0 disables "
     "defragmentation at startup.",
     k36},
    {"experimental-bootstrap-defrag-threshold-megabytes", kUintSize, "0", kHonoured,
     "Deprecated alias of --bootstrap-defrag-threshold-megabytes: defragment at startup if that "
     "would free at least this many MiB. 0 disables it.",
     k35, k36},
    {"downgrade-check-time", kDuration, "5s", kHonoured,
     "Interval at which the leader checks whether all members have completed a downgrade. With 0, "
     "you must end the downgrade by cancelling it.",
     k36},
    {"experimental-downgrade-check-time", kDuration, "5s", kHonoured,
     "Deprecated alias of --downgrade-check-time: the interval at which the leader checks whether "
     "a downgrade is complete.",
     k35, k36},
    {"next-cluster-version-compatible", kBool, "false", kHonoured,
     "Lets etcd 3.4 run in a 3.5 cluster. Truss ignores this flag: without --compat, it already "
     "joins 3.5 clusters and opens 3.5 data directories.",
     k34, k34},
    {"client-threads", kUint, "0", kHonoured,
     "Number of threads that serve client connections, at most 64. 0 means one thread for every "
     "two CPUs, at most 16. The CPU count comes from GOMAXPROCS, or else from the CPU affinity and "
     "the cgroup's CPU limit."},
    {"memory-limit", kUintSize, "0", kHonoured,
     "Memory budget of the process, in bytes, not counting memory-mapped files. Near the budget, "
     "large reads wait for each other, and requests that cannot fit are rejected. If the flag is "
     "not set, the budget is the cgroup's memory limit or GOMEMLIMIT. An explicit 0 means no "
     "limit."},
    {"disk-reserve-bytes", kIntSize, "-1", kHonoured,
     "Disk space, in bytes, reserved so that deletes and compactions still work when the disk is "
     "full. -1 reserves 16 MiB plus at least a tenth of the database size; 0 disables the "
     "reserve."},
    {"auto-disarm", kBool, "false", kHonoured,
     "Clear this member's NOSPACE alarm automatically when its database shrinks below three "
     "quarters of --quota-backend-bytes. The leader also clears the alarms of members that are "
     "down. If the store belongs to Kubernetes (it has the key compact_rev_key), the leader "
     "compacts the oldest history during the alarm, until about half of the quota is free. "
     "Watchers and backups that still need that history lose it."},
    {"auto-repair", kBool, "true", kHonoured,
     "Repair a corrupt database or WAL automatically, with good copies from the other members or "
     "from this member's WAL. If false, a member with corrupt files turns its clients away or "
     "refuses to start. See docs/reference/failure-behavior.md."},
    {"force-new-cluster", kBool, "false", kHonoured,
     "Keep this member's data and remove all other members, creating a one-member cluster. Use it "
     "for a single start after quorum loss: if the old members still run, the two clusters "
     "diverge. If it stays set, it has no further effect, and the member refuses to start once the "
     "cluster has other voters. Add --bump-revision and --mark-compacted. See "
     "docs/guides/disaster-recovery.md."},
    {"bump-revision", kUint, "0", kHonoured,
     "With --force-new-cluster, raise the revision by this number, such as 1000000000, so that new "
     "writes do not reuse the revisions of lost writes. Requires --mark-compacted."},
    {"mark-compacted", kBool, "false", kHonoured,
     "With --force-new-cluster and --bump-revision, mark all earlier revisions as compacted, so "
     "that watch clients reload their data."},
    {"unsafe-no-fsync", kBool, "false", kHonoured,
     "Do not sync writes to disk. Unsafe: a power failure or kernel crash can lose acknowledged "
     "writes or corrupt the data. Use only in tests."},
};

}  // namespace

std::span<const Flag> maintenance_flags() { return kMaintenanceFlags; }

}  // namespace truss::member
