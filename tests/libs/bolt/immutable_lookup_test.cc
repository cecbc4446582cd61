#include "truss/bolt/immutable_lookup.h"

#include <algorithm>

#include "support.h"
#include "truss/bolt/page.h"
#include "truss/common/forwarding_files.h"
#include "truss/common/testing/sim_file_system.h"

namespace truss::bolt::testing {
namespace {

using RequestedRanges = std::vector<std::pair<std::uint64_t, std::uint64_t>>;

struct RequestRecordingFile final : ForwardingFile {
  RequestRecordingFile(std::unique_ptr<File> file, RequestedRanges& log)
      : ForwardingFile(std::move(file)), requested(log) {}
  void read_ahead(std::uint64_t offset, std::uint64_t length) override {
    requested.emplace_back(offset, offset + length);
  }
  RequestedRanges& requested;
};

struct RequestRecordingFiles final : ForwardingFileSystem {
  using ForwardingFileSystem::ForwardingFileSystem;
  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override {
    TRUSS_ASSIGN(auto file, files_.open(path, options));
    return std::unique_ptr<File>(new RequestRecordingFile(std::move(file), requested));
  }
  RequestedRanges requested;
};

TEST_CASE("an exact lookup requests its record and little else") {
  for (const std::size_t size : {100U, 15'000U, 200'000U}) {
    CAPTURE(size);
    truss::testing::SimFileSystem disk;
    RequestRecordingFiles files(disk);
    const auto db = open_db(files, "/db", {.page_checksums = true});
    fill(*db, "b", 0, 60, std::string(size, 'v'));
    Tx tx = must(db->begin_read());
    const Bucket bucket = *must(tx.bucket("b"));
    files.requested.clear();
    REQUIRE(must(ImmutableLookup(bucket).get(key_of(31))));
    CHECK(files.requested.empty());

    const auto value =
        must(ImmutableLookup(bucket, ImmutableLookup::Misses::kExact).get(key_of(31)));
    REQUIRE(value);
    CHECK(value->size() == size);
    const auto start = static_cast<std::uint64_t>(value->data() - view_of(tx).base);
    std::uint64_t covered = start;
    std::uint64_t total = 0;
    std::ranges::sort(files.requested);
    for (const auto& [first, end] : files.requested) {
      if (first <= covered) covered = std::max(covered, end);
      total += end - first;
    }
    CHECK(covered >= start + size);
    CHECK(total < size + (32 << 10));
  }
}

}  // namespace
}  // namespace truss::bolt::testing
