#include "format/object.h"
#include "truss/archive/catalog.h"

namespace truss::archive {
namespace {

/// The base that was the newest at `horizon`. It stays even if its timeline had ended by then: an
/// archiver that comes back after weeks to an emptied cluster must not remove the last real backup.
ObjectId oldest_needed(const std::vector<Span>& spans, Time horizon) {
  std::size_t at = 0;
  while (at + 1 < spans.size() && spans[at + 1].base.time <= horizon) ++at;
  return spans[at].base.id;
}

/// Bases first, so that none is ever left without its segments.
std::vector<ObjectId> objects_before(const Catalog& catalog, const ObjectId& kept) {
  std::vector<ObjectId> out;
  for (const Timeline& timeline : catalog.timelines) {
    for (const std::uint64_t number : timeline.bases) {
      if (const ObjectId id{timeline.number, number, ObjectKind::kBase}; id < kept)
        out.push_back(id);
    }
    for (const Timeline::Run& run : timeline.segments) {
      for (ObjectId id{timeline.number, run.first}; id.number <= run.last && id < kept; ++id.number)
        out.push_back(id);
    }
  }
  return out;
}

Result<> remove_unfinished(Store& store, const Catalog& catalog) {
  for (const Timeline& timeline : catalog.timelines) {
    for (const ObjectId& id : timeline.unfinished) {
      if (id < catalog.spans.back().base.id)
        TRUSS_TRY(store.remove(id.name() + std::string(kUnfinishedEnding)));
    }
  }
  return {};
}

}  // namespace

Result<std::uint64_t> prune(Store& store, Time horizon, const std::function<bool()>& stop) {
  TRUSS_ASSIGN(const Catalog catalog, read_catalog(store));
  if (catalog.spans.empty()) return 0;
  TRUSS_TRY(remove_unfinished(store, catalog));
  const ObjectId kept = oldest_needed(catalog.spans, horizon);
  // Nothing has run out. What lies before may belong to a base that is damaged, and can be put
  // back.
  if (kept == catalog.spans.front().base.id) return 0;
  TRUSS_TRY(check_object(store, kept));
  std::uint64_t removed = 0;
  for (const ObjectId& id : objects_before(catalog, kept)) {
    if (stop()) break;
    TRUSS_TRY(store.remove(id.name()));
    ++removed;
  }
  return removed;
}

}  // namespace truss::archive
