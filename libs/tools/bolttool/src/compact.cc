#include "truss/bolttool/compact.h"

#include "truss/bolt/builder.h"
#include "truss/bolt/check.h"
#include "truss/bolt/tree_walk.h"
#include "truss/bolttool/typed_names.h"
#include "truss/common/crc32c.h"
#include "truss/common/discard_file.h"

// The old file's pairs go to a Builder page by page, in order. A checksum over them, taken from the
// old file while copying, must come out of the new file too.
namespace truss::bolttool {
namespace {

/// CRC-32C over the sizes and bytes of what a walk meets.
class Digest {
 public:
  void number(std::uint64_t n) {
    char bytes[8];
    store_le(bytes, n);
    crc_ = crc32c(ByteView(bytes, 8), crc_);
  }
  void pair(const bolt::KeyValue& kv) {
    number(kv.key.size() << 32 | kv.value.size());
    crc_ = crc32c(kv.key, crc_);
    crc_ = crc32c(kv.value, crc_);
  }
  void bucket(ByteView name, std::uint64_t sequence) {
    number(~std::uint64_t{name.size()});
    crc_ = crc32c(name, crc_);
    number(sequence);
  }
  void end() { number(~std::uint64_t{0}); }
  std::uint32_t value() const { return crc_; }

 private:
  std::uint32_t crc_ = 0;
};

/// Computes the digest of a state, and passes its pairs and buckets to a builder, if there is one.
class Copy : public bolt::TreeWalk<Copy> {
 public:
  static Result<std::uint32_t> run(const bolt::View& view, const bolt::Meta& meta,
                                   bolt::Builder* builder, const CompactOptions& options) {
    bolt::PageSet seen(view.page_limit);
    Copy copy(view, seen, builder, options);
    copy.visit_subtree(bolt::PageWalk::whole(meta));
    return copy.status().transform([&] { return copy.digest_.value(); });
  }

  void visit_page(const bolt::PageRef& page, const bolt::Subtree& at) {
    if (options_.progress) options_.progress(bytes_ += page.bytes);
    TreeWalk::visit_page(page, at);
  }
  void visit_child(const bolt::PageRef& parent, std::uint32_t i, const bolt::Subtree& at) {
    if (i + 1 < parent.count) view_.prefetch(parent.child(i + 1));
    visit_subtree(at);
  }
  void visit_pair(const bolt::PageRef&, std::uint32_t, const bolt::KeyValue& kv,
                  const bolt::Subtree& at) {
    if (kv.is_bucket) return visit_bucket(kv, at);
    digest_.pair(kv);
    if (builder_) require(builder_->put(kv.key, kv.value));
  }
  void visit_contents(const bolt::KeyValue& kv, const bolt::PageRef* inlined,
                      const bolt::Subtree& at) {
    const auto sequence = load_le<std::uint64_t>(kv.value.data() + 8);
    digest_.bucket(kv.key, sequence);
    if (builder_) require(builder_->begin_bucket(kv.key, sequence));
    TreeWalk::visit_contents(kv, inlined, at);
    digest_.end();
    if (builder_ && !stopped()) require(builder_->end_bucket());
  }

 private:
  Copy(const bolt::View& view, bolt::PageSet& seen, bolt::Builder* builder,
       const CompactOptions& options)
      : TreeWalk(view, nullptr, &seen), builder_(builder), options_(options) {}

  bolt::Builder* builder_;
  const CompactOptions& options_;
  Digest digest_;
  std::uint64_t bytes_ = 0;
};

Result<> verify(File& file, const std::string& path, const bolt::Meta& meta,
                const CompactReport& report, unsigned threads) {
  TRUSS_ASSIGN(auto map, file.map(report.new_bytes, {}));
  bolt::View view;
  view.map = std::move(map);
  view.base = view.map->data();
  view.page_size = meta.page_size;
  view.page_limit = meta.high_water;
  view.path = &path;
  std::string first;
  const auto faults = bolt::check_state(view, meta, threads, [&](const std::string& fault) {
    if (first.empty()) first = fault;
  });
  if (faults > 0)
    return fail(Code::kCorruption, "verification failed: the new file is corrupt: " + first);
  TRUSS_ASSIGN(const std::uint32_t digest, Copy::run(view, meta, nullptr, {}));
  if (digest == report.checksum) return {};
  return fail(
      Code::kCorruption,
      "bolt " + path + ": verification failed: the new file's contents differ from the original's");
}

}  // namespace

Result<CompactReport> compact(const Image& image, File& file, const std::string& path,
                              const CompactOptions& options) {
  const bool stored = image.meta().freelist != bolt::kNoFreelist;
  const auto page_size = static_cast<std::uint32_t>(image.page_size());
  // Checksums make reads slower, so other applications choose for themselves. A member always uses
  // them.
  const bool checksums = image.meta().root_checksum || is_db_of_etcd(image);
  // The builder names a file only when it rejects a key or a value, which come from the old file.
  bolt::Builder builder(file, image.path(),
                        {.page_size = options.page_size == 0 ? page_size : options.page_size,
                         .fill = options.fill,
                         .store_freelist = options.store_freelist.value_or(stored),
                         .sequence = image.meta().sequence,
                         .page_checksums = checksums});
  CompactReport report;
  TRUSS_ASSIGN(report.checksum, Copy::run(image.view(), image.meta(), &builder, options));
  TRUSS_ASSIGN(const bolt::Meta meta, builder.finish());
  report.old_bytes = image.file_bytes();
  report.new_bytes = builder.bytes_written();
  report.pairs = builder.pairs();
  if (options.verify) TRUSS_TRY(verify(file, path, meta, report, options.threads));
  return report;
}

Result<> check_compactable(const Image& image, const CompactOptions& options) {
  CompactOptions unverified = options;
  unverified.verify = false;
  DiscardFile nowhere;
  TRUSS_TRY(compact(image, nowhere, image.path(), unverified));
  return {};
}

}  // namespace truss::bolttool
