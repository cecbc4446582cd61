#include "read/next_access.h"

#include <algorithm>

#include "format/records.h"
#include "read/problems.h"

namespace truss::archive {
namespace {

/// Returns whether a segment records a read of the settings after `revision`. Releases before 0.10
/// have no ObjectHeader::access_revision, but wrote a kMembers record at each read.
Result<bool> has_read_after(ObjectReader& reader, const Keys& keys, std::int64_t revision) {
  if (reader.header().access_revision != 0) return reader.header().access_revision >= revision;
  std::int64_t reached = reader.header().revision_before;
  for (std::string block;;) {
    TRUSS_ASSIGN(const bool more, reader.next_block(keys, block));
    if (!more) return false;
    for (FieldReader in(block); in.next();) {
      const auto tag = static_cast<Tag>(in.field());
      if (tag == Tag::kRevision) ++reached;
      if (tag == Tag::kMembers && reached >= revision) return true;
    }
  }
}

/// Returns the earliest known header after the timeline of `end`, unless the cluster was replaced.
std::optional<ObjectHeader> first_header_after(const Catalog& catalog, const ObjectHeader& end) {
  std::optional<ObjectHeader> next = catalog.last_segment;
  for (auto span = catalog.spans.rbegin(); span != catalog.spans.rend(); ++span) {
    if (span->base_backup.id.timeline > end.id.timeline) next = span->base_backup;
  }
  if (!next || next->id.timeline <= end.id.timeline || end.cluster_replaced) return std::nullopt;
  return next;
}

}  // namespace

Result<std::optional<ObjectHeader>> next_access_read(const Archive& archive,
                                                     const ObjectHeader& holder,
                                                     std::int64_t revision) {
  ObjectHeader last = holder;
  const auto has_read = [&](std::uint64_t number) -> Result<bool> {
    TRUSS_ASSIGN(ObjectReader reader,
                 ObjectReader::open(*archive.store, {holder.id.timeline, number}));
    last = reader.header();
    if (last.access != holder.access) return true;
    return has_read_after(reader, archive.keys, revision);
  };
  for (const Timeline& timeline : archive.catalog.timelines) {
    if (timeline.number != holder.id.timeline) continue;
    for (const Timeline::Run& run : timeline.segments) {
      for (std::uint64_t n = std::max(run.first, holder.id.number); n <= run.last; ++n) {
        const auto found = has_read(n);
        if (!found && !concerns_one_object(found.error())) return Unexpected(found.error());
        if (found && *found) return last;
      }
    }
  }
  return first_header_after(archive.catalog, last);
}

}  // namespace truss::archive
