#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "truss/snaptool/key_source.h"

namespace truss::snaptool {

enum class IfChanged : std::uint8_t {
  kRefuse,     ///< write nothing at all
  kSkip,       ///< bring back the others
  kOverwrite,  ///< take the file's value
};

/// What is done, or to be done, about one key of the file.
struct UndeleteStep {
  enum class Kind : std::uint8_t {
    kRestore,       ///< the member lacks it
    kOverwrite,     ///< the member has another value, which goes
    kChanged,       ///< the member has another value, which stays
    kRaced,         ///< somebody wrote it in the meantime; left alone
    kTooLarge,      ///< the member rejects a request of this size
    kLeased,        ///< its lease has ended, and the user did not name it
    kMarked,        ///< the source's value has a deletionTimestamp
    kTerminating,   ///< Kubernetes is deleting the object, its namespace or its resource definition
    kOwnerless,     ///< all of its owners are gone, and the user did not name it
    kLeaseUnknown,  ///< its lease is from another cluster, and the user did not name it
    kLeaseDenied,   ///< its lease holds a key that the user may not write; the user did not name it
  };
  Kind kind = Kind::kRestore;
  std::string key;
  std::uint64_t value_bytes = 0;
  std::int64_t present_mod_revision = 0;  ///< at the member; 0: absent
};

struct UndeleteOptions {
  KeySet range;
  IfChanged if_changed = IfChanged::kRefuse;
  bool dry_run = false;
  bool unguarded = false;  ///< allows a plain put of a value that leaves no space for the guard
  /// Returns whether a key is selected only as a part of its Kubernetes namespace.
  std::function<bool(ByteView key)> by_namespace = [](ByteView) { return false; };
  /// Kubernetes objects are not written in key order. So many bytes of them are read at a time.
  std::uint64_t object_budget_bytes = 256U << 20;
  /// If set, is called once for each key in `range` that only the member has, before any write.
  std::function<void(ByteView key)> on_added = {};
  /// Returns whether the user gave exactly this key, which is then restored even without its lease
  /// or its owners.
  std::function<bool(ByteView key)> is_named = [](ByteView) { return false; };
};

/// The keys of one kind that cannot be restored as they are selected.
struct UndeleteObstacle {
  std::uint64_t keys = 0;
  std::string first_key;
};

struct UndeleteCounts {
  std::uint64_t restored = 0;     ///< written, or with dry_run to be written
  std::uint64_t overwritten = 0;  ///< likewise
  std::uint64_t changed = 0;
  std::uint64_t raced = 0;
  std::uint64_t too_large = 0;
  std::uint64_t needs_unguarded = 0;  ///< keys among `too_large` that fit without their guard
  std::uint64_t had_lease = 0;        ///< named keys that were written without their lease
  std::uint64_t leased = 0;
  std::uint64_t marked = 0;
  std::uint64_t terminating = 0;
  std::uint64_t ownerless = 0;     ///< includes objects that were written
  std::uint64_t unreadable = 0;    ///< objects that were written although their metadata is unknown
  bool doomed = false;             ///< Kubernetes does not keep an object that the user asked for
  std::vector<std::string> notes;  ///< what the user must know about single objects
  std::uint64_t transactions = 0;
  bool source_has_keys = false;
  bool refused = false;  ///< keys changed since, so nothing was written
  std::map<UndeleteStep::Kind, UndeleteObstacle> obstacles;
  bool blocked = false;       ///< the obstacles were found in advance, so nothing was written
  std::int64_t revision = 0;  ///< of the member after the last write
};

using UndeleteSink = std::function<void(const UndeleteStep&)>;

/// The keys to restore.
struct UndeleteSource {
  /// Starts reading the keys. It is called at least twice.
  std::function<Result<std::unique_ptr<KeySource>>()> open;
  /// Fails if the keys that have been read so far may be wrong.
  std::function<Result<>()> unchanged = [] { return Result<>(); };
  /// Fails if requested keys are missing. It is called before any write, once a first reading has
  /// returned at least one key.
  std::function<Result<>()> complete = [] { return Result<>(); };
  /// Is called for a key whose lease the cluster lacks. Returns false if that lease is not known to
  /// have ended, because it belongs to another cluster.
  std::function<Result<bool>(const schema::KeyValueView&)> lease_has_ended =
      [](const schema::KeyValueView&) { return Result<bool>(true); };
};

/// Puts keys back into a running cluster. Each write is guarded by the mod revision that the member
/// showed when it was compared, so a concurrent write stays, and is reported as kRaced. A value so
/// close to the request size limit that the guard does not fit is reported as kTooLarge, or with
/// `unguarded` is put without one. A concurrent write that this put replaces is written back.
///
/// A key is attached to its former lease if the cluster still has that lease. A dry run sends
/// transactions whose guards never hold, so that the member checks permissions and sizes. Every run
/// starts with a dry run. If that finds obstacles, only they are reported, and nothing is written.
///
/// Kubernetes objects are written after their namespace and their owners. Objects that are marked
/// for deletion, or whose namespace is, are not written.
/// *Errors:* those of the source and of the member, with the number of keys written before.
Result<UndeleteCounts> undelete(const UndeleteSource& from, client::Client& to,
                                const UndeleteOptions& options, const UndeleteSink& sink);

}  // namespace truss::snaptool
