#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "truss/archive/object_header.h"
#include "truss/schema/key_value.h"

// The evidence by which an archiver recognizes its cluster. Cluster IDs do not suffice: default
// settings give different clusters the same ID, and a restore can change the ID.
namespace truss::archive {

/// What a digest covers. Digests are stored in a file's header, which is never encrypted.
enum class Detail : bool {
  kContent,  ///< Keys, values and their metadata.
  /// Only sizes, revisions, versions and lease IDs. An encrypted archive uses this, because anyone
  /// could test guesses against a digest that the archiver can compute without a secret.
  kMetadata,
};
inline Detail detail_of(const ObjectHeader& header) {
  return header.key_id.empty() ? Detail::kContent : Detail::kMetadata;
}

/// Returns the digest of a revision's encoded kPut and kDelete records.
std::string revision_digest(ByteView records, Detail detail);
/// Returns the digest of a put, which `kv.mod_revision` places in the history.
std::string put_digest(const schema::KeyValueView& kv, Detail detail);
/// Returns the digest of a key and its creation revision. Later puts do not change it.
std::string key_digest(const schema::KeyValueView& kv, Detail detail);

/// The digests of all puts, or of all key creations, in the revisions [from, to]. Compaction only
/// removes these items, so a database that has any other item in this range has a different
/// history.
struct DigestWindow {
  std::int64_t from = 0;
  std::int64_t to = 0;
  std::string digests{};  ///< May also hold some items of revision `to` + 1.

  std::size_t size() const;
  bool covers(std::int64_t revision) const { return from <= revision && revision <= to; }
  bool contains(ByteView digest) const;
  /// Adds an item, unless the window already has `capacity` items. Revisions must not decrease.
  void add(std::int64_t revision, ByteView digest, std::size_t capacity);
};

/// A small sample of a history. A base backup samples its database. A segment (file of later
/// changes) samples the first changes of its timeline (gapless history), which identify a cluster
/// that was empty when its base backup was taken.
struct Fingerprint {
  DigestWindow oldest_keys{};  ///< key_digest(), by creation revision.
  DigestWindow oldest_puts{};  ///< put_digest(), by revision.
  DigestWindow newest_puts{};  ///< put_digest(), by revision.
};
std::string encode_fingerprint(const Fingerprint& fingerprint);
/// *Errors:* kCorruption.
Result<Fingerprint> decode_fingerprint(ByteView bytes);

/// A restore writes this into the database's `meta` bucket, where etcd and Truss ignore it. An
/// archiver finds it in a snapshot, and so recognizes a cluster that was restored from its archive.
struct RestoreMarker {
  std::string timeline_uid;  ///< The archive's last restorable timeline at the time of the restore.
  Time steady_time;          ///< The end of that timeline, on the archive's own clock.
  std::int64_t revision = 0;  ///< The last revision of that timeline.
};
inline constexpr ByteView kRestoreMarkerKey = "trussRestoredFrom";
std::string encode_restore_marker(const RestoreMarker& marker);
/// Returns nullopt for bytes that are not a marker.
std::optional<RestoreMarker> decode_restore_marker(ByteView bytes);

}  // namespace truss::archive
