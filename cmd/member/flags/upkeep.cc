#include "flags/groups.h"

namespace truss::member {
namespace {

using enum FlagType;
using enum FlagUse;
using enum server::CompatLevel;

constexpr Flag kUpkeepFlags[] = {
    {"corrupt-check-time", kDuration, "0s", kHonoured, "Compare members' data this often.", k36},
    {"experimental-corrupt-check-time", kDuration, "0s", kHonoured, "As --corrupt-check-time.", k34,
     k36},
    {"experimental-initial-corrupt-check", kBool, "false", kHonoured,
     "Compare members' data before serving.", k34, k36},
    {"compact-hash-check-time", kDuration, "1m0s", kHonoured, "Compare compaction hashes.", k36},
    {"experimental-compact-hash-check-enabled", kBool, "false", kHonoured,
     "Compare compaction hashes.", k35, k36},
    {"experimental-compact-hash-check-time", kDuration, "1m0s", kHonoured, "How often.", k35, k36},
    {"compaction-batch-limit", kInt, "1000", kHonoured, "Revisions of one compaction slice.", k36},
    {"experimental-compaction-batch-limit", kInt, "1000", kHonoured, "As --compaction-batch-limit.",
     k34, k36},
    {"compaction-sleep-interval", kDuration, "10ms", kHonoured, "Pause between two slices.", k36},
    {"experimental-compaction-sleep-interval", kDuration, "10ms", kHonoured,
     "As --compaction-sleep-interval.", k35, k36},
    {"watch-progress-notify-interval", kDuration, "10m0s", kHonoured,
     "Progress reports of quiet watches.", k36},
    {"experimental-watch-progress-notify-interval", kDuration, "10m0s", kHonoured,
     "As --watch-progress-notify-interval.", k34, k36},
    {"experimental-enable-lease-checkpoint", kBool, "false", kHonoured,
     "Replicate the remaining time of long leases.", k34, k36},
    {"experimental-enable-lease-checkpoint-persist", kBool, "false", kHonoured,
     "Keep it over restarts.", k34, k36},
    {"experimental-txn-mode-write-with-shared-buffer", kBool, "true", kWarned,
     "How transactions read.", k35, k36},
    {"experimental-stop-grpc-service-on-defrag", kBool, "false", kHonoured,
     "Report NOT_SERVING while defragmenting.", k35, k36},
    {"bootstrap-defrag-threshold-megabytes", kUint, "0", kHonoured,
     "Defragment at start if it frees this much.", k36},
    {"experimental-bootstrap-defrag-threshold-megabytes", kUint, "0", kHonoured,
     "As --bootstrap-defrag-threshold-megabytes.", k35, k36},
    {"downgrade-check-time", kDuration, "5s", kHonoured,
     "Look this often whether a downgrade is over; 0: it has to be cancelled.", k36},
    {"experimental-downgrade-check-time", kDuration, "5s", kHonoured, "As --downgrade-check-time.",
     k35, k36},
    {"next-cluster-version-compatible", kBool, "false", kHonoured,
     "Has no effect: without --compat a member joins a cluster of 3.5, and starts on its data.",
     k34, k34},
    {"client-threads", kUint, "0", kHonoured,
     "Threads that serve the connections of clients, up to 64; 0: one for two processors, up to "
     "16."},
    {"memory-limit", kUint, "0", kHonoured,
     "Bytes that the process may take, mapped files aside: what doesn't fit is refused; 0: no "
     "limit."},
    {"disk-reserve-bytes", kInt, "-1", kHonoured,
     "Disk space kept for deletions and compactions on a full disk; -1: a log segment and a tenth "
     "of the database; 0: none."},
    {"auto-disarm", kBool, "false", kHonoured,
     "End this member's NOSPACE alarm once its database is below three quarters of the quota."},
    {"force-new-cluster", kBool, "false", kHonoured, "Drop the other members, keep the data."},
    {"unsafe-no-fsync", kBool, "false", kHonoured, "Don't sync: acknowledged writes may be lost."},
};

}  // namespace

std::span<const Flag> upkeep_flags() { return kUpkeepFlags; }

}  // namespace truss::member
