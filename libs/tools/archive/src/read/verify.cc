#include <algorithm>

#include "format/object.h"
#include "read/problems.h"
#include "read/replay.h"
#include "truss/archive/catalog.h"

namespace truss::archive {
namespace {

/// Verifies the objects of one timeline after another. An error that concerns only one object is
/// recorded as a Problem. An outage of the store ends the verification.
class Verifier {
 public:
  Verifier(Store& store, const std::optional<ObjectHeader>& newest,
           const std::function<void(std::uint64_t)>& progress, VerifyResult& found)
      : store_(store), newest_(newest), progress_(progress), found_(found) {}

  Result<> check(const Timeline& timeline) {
    for (const Timeline::Run& run : timeline.segments) {
      for (std::uint64_t n = run.first; n <= run.last; ++n)
        TRUSS_TRY(check(ObjectId{timeline.number, n}));
    }
    for (const std::uint64_t n : timeline.base_backups)
      TRUSS_TRY(check(ObjectId{timeline.number, n, ObjectKind::kBaseBackup}));
    return {};
  }

 private:
  Result<> check(const ObjectId& id) {
    ++found_.objects;
    if (std::ranges::find(found_.problems, id, &Problem::id) != found_.problems.end()) return {};
    auto checked = read(id);
    if (checked) return {};
    const Error& error = checked.error();
    if (!concerns_one_object(error) &&
        !(may_be_outage(error.code) && newest_ && serves_other_objects(store_, id, newest_->id)))
      return checked;
    found_.problems.push_back({id, error.message, error.code});
    return {};
  }
  Result<> read(const ObjectId& id) {
    TRUSS_ASSIGN(ObjectReader reader, ObjectReader::open(store_, id));
    TRUSS_TRY(reader.skip_rest());
    found_.bytes += reader.bytes_read();
    if (progress_) progress_(found_.bytes);
    if (last_.id.timeline == id.timeline) TRUSS_TRY(check_link(last_, last_digest_, reader));
    last_ = reader.header();
    last_digest_ = reader.digest();
    return {};
  }

  Store& store_;
  const std::optional<ObjectHeader>& newest_;
  const std::function<void(std::uint64_t)>& progress_;
  VerifyResult& found_;
  ObjectHeader last_;  ///< The last intact object.
  std::string last_digest_;
};

}  // namespace

Result<VerifyResult> verify(Store& store, const Catalog& catalog,
                            const std::function<void(std::uint64_t)>& progress) {
  VerifyResult found{.problems = catalog.problems};
  Verifier verifier(store, catalog.last_segment, progress, found);
  for (const Timeline& timeline : catalog.timelines) TRUSS_TRY(verifier.check(timeline));
  return found;
}

}  // namespace truss::archive
