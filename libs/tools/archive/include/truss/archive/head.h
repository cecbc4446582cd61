#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>

#include "truss/archive/times.h"
#include "truss/common/bytes.h"

namespace truss::archive {

enum class ObjectKind : std::uint8_t {
  kBase = 1,     ///< all of a db
  kSegment = 2,  ///< the revisions of a few seconds
};

/// The place of an object. A timeline is a series of segments that lacks no revision.
struct ObjectId {
  std::uint64_t timeline = 0;  ///< from 1
  std::uint64_t number = 0;    ///< from 1; a base has that of the first segment to read after it
  ObjectKind kind = ObjectKind::kSegment;

  /// `timeline-000001/0000000042.seg`
  std::string name() const;
  friend auto operator<=>(const ObjectId&, const ObjectId&) = default;
};

/// `timeline-000001`, and back; nullopt for a name that isn't ours.
std::string timeline_folder(std::uint64_t timeline);
std::optional<std::uint64_t> parse_timeline_folder(const std::string& name);
/// \param name  inside the timeline's folder
std::optional<ObjectId> parse_object_name(std::uint64_t timeline, const std::string& name);

/// What an object says of itself. Never encrypted: an archiver goes on from it without the secret
/// key.
struct Head {
  ObjectId id{};
  std::string timeline_mark{};  ///< random; tells timelines of one number in two archives apart
  std::uint64_t cluster_id = 0;
  std::int64_t revision = 0;  ///< the last one in it
  /// Base: nothing in it is newer. Segment: all that was acknowledged before is archived by now.
  Time time{};
  std::string key_id{};             ///< empty: not encrypted
  std::string sealed_key{};         ///< that its blocks are encrypted with
  std::string access{};             ///< short digest of users and roles
  std::uint64_t changed_bytes = 0;  ///< of all revisions since the timeline began

  // Segments only.
  std::int64_t revision_before = 0;  ///< it holds (revision_before, revision]
  std::string previous{};            ///< last digest of the segment before
  std::string witnesses{};           ///< short digests of the last revisions, the newest last
  std::uint64_t raft_term = 0;
  std::uint64_t raft_index = 0;

  // Bases only.
  std::int64_t compact_revision = 0;  ///< 0: never
  std::uint64_t db_bytes = 0;         ///< of the member's file
  std::string reason{};               ///< why it was taken
};

std::string encode_head(const Head& head);
/// *Errors:* kCorruption.
Result<Head> decode_head(ByteView bytes);

}  // namespace truss::archive
