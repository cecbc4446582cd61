// Uses the input as an object, a header, a fingerprint, a watch response, an S3 response, a time,
// an AWS profile, and the records of a base backup and of a segment with correct digests. A restore
// must either fail or produce a structurally valid database.
#include "format/fingerprint.h"
#include "format/object.h"
#include "format/records.h"
#include "store/aws_file.h"
#include "store/s3_response.h"
#include "truss/archive/restore.h"
#include "truss/common/check.h"
#include "truss/common/testing/sim_file_system.h"
#include "write/change_decoder.h"

namespace truss::archive {
namespace {

std::string object_with(ObjectKind kind, ByteView records) {
  ObjectHeader header{.id = {1, 1, kind}, .revision = 1, .revision_before = 1};
  for (FieldReader in(records); kind == ObjectKind::kSegment && in.next();) {
    if (static_cast<Tag>(in.field()) == Tag::kRevision) ++header.revision;
  }
  ObjectEncoder encoder;
  std::string bytes = encoder.begin(header, {}).value();
  bytes += encoder.block(BlockCompressor().compress(records).value());
  return bytes + encoder.end();
}

void restore_from(ByteView base_backup, ByteView segment) {
  testing::SimFileSystem disk;
  SystemClock clock;
  Archive from{{disk, clock, {}, {}, "/"},
               directory_store(disk, "/archive"),
               {},
               {},
               [](const std::string&) {}};
  TRUSS_CHECK(put_object(*from.store, ObjectId{1, 1, ObjectKind::kBaseBackup}.name(), base_backup)
                  .has_value());
  TRUSS_CHECK(put_object(*from.store, ObjectId{1, 1}.name(), segment).has_value());
  from.catalog = read_catalog(*from.store).value_or(Catalog());
  (void)locate(*from.store, from.catalog, {Time(std::chrono::seconds(1))});
  auto db = open_db(from, {});
  TRUSS_CHECK(!db || snaptool::check_pages(*db).has_value());
}

/// The first line of the input is the value of each header, and the rest is the body.
void parse_s3_response(ByteView input) {
  const std::size_t end = std::min(input.find('\n'), input.size());
  const std::string line(input.substr(0, end)), body(input.substr(std::min(end + 1, input.size())));
  for (const long status : {200, 206, 301, 403}) {
    const HttpResponse response{
        status, body, {{"content-range", line}, {"date", line}, {"x-amz-bucket-region", line}}};
    if (const auto error = s3_error_in(response)) {
      TRUSS_CHECK(error->region.find_first_of("./@:") == std::string::npos);
      TRUSS_CHECK(error->to_error().message.find('\n') == std::string::npos);
    }
    TRUSS_CHECK(credential_error_in(response).message.find('\n') == std::string::npos);
    const auto part = range_in(response, {2, 8});
    TRUSS_CHECK(!part || (part->bytes.size() <= 8 && (!part->more || !part->bytes.empty())));
  }
  (void)list_page_in(body);
  (void)xml_field(body, "UploadId");
  (void)parse_time(line, {}, "UTC");
}

void fuzz(ByteView input) {
  parse_s3_response(input);
  if (const auto file = AwsFile::parse("[default]\n" + std::string(input)))
    TRUSS_CHECK(file->profile("default").has_value());
  if (const auto fingerprint = decode_fingerprint(input)) {
    const std::string bytes = encode_fingerprint(*fingerprint);
    TRUSS_CHECK(encode_fingerprint(decode_fingerprint(bytes).value()) == bytes);
  }
  if (const auto marker = decode_restore_marker(input))
    TRUSS_CHECK(decode_restore_marker(encode_restore_marker(*marker)).has_value());
  (void)revision_digest(input, Detail::kMetadata);
  const BaseBackupTimes times = decode_base_backup_times(input);
  TRUSS_CHECK(decode_base_backup_times(encode_base_backup_times(times)).size() == times.size());
  if (const auto header = decode_header(input)) {
    TRUSS_CHECK(encode_header(decode_header(encode_header(*header)).value()) ==
                encode_header(*header));
  }
  std::deque<Change> changes;
  (void)ChangeDecoder(2).take(input, {}, changes);
  std::int64_t due = 2;
  for (const Change& change : changes)
    TRUSS_CHECK(change.revision == due++ && !change.records.empty());
  std::string empty_db;
  for (const ByteView name : {"key", "lease", "meta"}) add_record(empty_db, Tag::kBucket, name);
  restore_from(object_with(ObjectKind::kBaseBackup, empty_db), input);
  restore_from(object_with(ObjectKind::kBaseBackup, empty_db),
               object_with(ObjectKind::kSegment, input));
  restore_from(object_with(ObjectKind::kBaseBackup, input), object_with(ObjectKind::kSegment, ""));
}

}  // namespace
}  // namespace truss::archive

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  truss::archive::fuzz({reinterpret_cast<const char*>(data), size});
  return 0;
}
