// Treats the input as a backup object, a header, a watch response, and the records of a base backup
// and of a segment with valid checksums. Each must either be rejected or produce a database with a
// consistent page structure.
#include "format/object.h"
#include "format/records.h"
#include "truss/archive/restore.h"
#include "truss/common/check.h"
#include "truss/common/testing/sim_file_system.h"
#include "write/change_decoder.h"

namespace truss::archive {
namespace {

std::string object_with(ObjectKind kind, ByteView records) {
  Head head{.id = {1, 1, kind}, .revision = 1, .revision_before = 1};
  for (FieldReader in(records); kind == ObjectKind::kSegment && in.next();) {
    if (static_cast<Tag>(in.field()) == Tag::kRevision) ++head.revision;
  }
  ObjectEncoder encoder;
  std::string bytes = encoder.begin(head, {}).value();
  bytes += encoder.block(compress_block(records).value());
  return bytes + encoder.end();
}

void restore_from(ByteView base, ByteView segment) {
  testing::SimFileSystem disk;
  SystemClock clock;
  Archive from{
      {disk, clock, {}, {}, "/"}, folder_store(disk, "/archive"), {}, {}, [](const std::string&) {
      }};
  TRUSS_CHECK(put_object(*from.store, ObjectId{1, 1, ObjectKind::kBase}.name(), base).has_value());
  TRUSS_CHECK(put_object(*from.store, ObjectId{1, 1}.name(), segment).has_value());
  from.catalog = read_catalog(*from.store).value_or(Catalog());
  auto db = open_db(from, {});
  TRUSS_CHECK(!db || snaptool::check_pages(*db).has_value());
}

void fuzz(ByteView input) {
  if (const auto head = decode_head(input)) {
    TRUSS_CHECK(encode_head(decode_head(encode_head(*head)).value()) == encode_head(*head));
  }
  std::deque<Change> changes;
  (void)ChangeDecoder(2).take(input, {}, changes);
  std::int64_t due = 2;
  for (const Change& change : changes)
    TRUSS_CHECK(change.revision == due++ && !change.records.empty());
  std::string empty_db;
  for (const ByteView name : {"key", "lease", "meta"}) add_record(empty_db, Tag::kBucket, name);
  restore_from(object_with(ObjectKind::kBase, empty_db), input);
  restore_from(object_with(ObjectKind::kBase, empty_db), object_with(ObjectKind::kSegment, input));
  restore_from(object_with(ObjectKind::kBase, input), object_with(ObjectKind::kSegment, ""));
}

}  // namespace
}  // namespace truss::archive

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  truss::archive::fuzz({reinterpret_cast<const char*>(data), size});
  return 0;
}
