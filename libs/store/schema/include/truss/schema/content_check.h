#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "truss/cluster/member.h"
#include "truss/common/error.h"

namespace truss::bolt {
class Tx;
}

/// Checks the records of an etcd database. Every tool that judges records uses this check.
namespace truss::schema {

/// Each fault has exactly one kind.
enum class FaultKind : std::uint8_t {
  kUnreadable,        ///< A page is corrupt, or a record cannot be decoded.
  kInvalid,           ///< The data can be decoded, but etcd cannot have written it.
  kContradiction,     ///< Two valid records of the metadata or the membership disagree.
  kMissingRevisions,  ///< Revisions after the last compaction have no record.
  kMissingVersion,    ///< A record does not continue the history of its key.
  kMissingLease,      ///< A live key is attached to a lease that does not exist.
};

struct ContentFault {
  FaultKind kind = FaultKind::kUnreadable;
  std::string_view place;  ///< the name of a bucket
  std::string what;
  std::string key{};  ///< the etcd key, for kMissingLease
};

struct RecordCounts {
  std::uint64_t records = 0;     ///< in the bucket `key`
  std::uint64_t tombstones = 0;  ///< among the records
  std::uint64_t keys = 0;        ///< including deleted keys
  std::uint64_t live_keys = 0;
};

/// What a database holds. A field is empty if a fault has hidden its value.
struct Contents {
  std::optional<RecordCounts> counts{};
  std::optional<std::uint64_t> leases{};
  std::optional<std::vector<cluster::Member>> members{};
  std::optional<std::int64_t> revision{};          ///< of the newest record, or 0 without records
  std::optional<std::int64_t> compact_revision{};  ///< finished or scheduled, or -1 if neither
};

/// Decodes every record of etcd's buckets, and checks that revisions, versions and leases fit
/// together. It continues after a fault, but draws no conclusion from data that it could not read.
/// Holds about 60 bytes for each key. Errors: those of bolt, except kCorruption, which is a fault.
/// Thread: the transaction's.
Result<Contents> check_contents(bolt::Tx& tx, const std::function<void(ContentFault)>& report);

}  // namespace truss::schema
