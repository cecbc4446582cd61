#include "tree_survey.h"

#include <algorithm>
#include <span>

#include "truss/common/crc32c.h"

namespace truss::bolt {
namespace {

/// On a cloud volume, reading a gap of this size costs less than another operation.
constexpr std::uint64_t kMaxAnnouncedGap = 32 << 10;
/// The kernel ignores the part of an announcement that exceeds the device's largest request.
constexpr std::uint64_t kMaxAnnouncedBytes = 256 << 10;

/// Announces a read of `bytes` at each link. Neighbors share one announcement, because the kernel
/// sends each announcement to the device separately.
void announce_reads(File& file, std::span<const LeafName> links, std::uint64_t page_size,
                    std::uint64_t bytes) {
  std::vector<std::uint64_t> offsets;
  for (const LeafName& link : links) offsets.push_back(link.page * page_size);
  std::ranges::sort(offsets);
  for (std::size_t i = 0; i < offsets.size();) {
    const std::uint64_t start = offsets[i];
    std::uint64_t end = start + bytes;
    while (++i < offsets.size() && offsets[i] <= end + kMaxAnnouncedGap &&
           offsets[i] + bytes - start <= kMaxAnnouncedBytes) {
      end = offsets[i] + bytes;
    }
    file.read_ahead(start, end - start);
  }
}

}  // namespace

Result<PageSet> TreeSurvey::run(const Meta& meta) {
  if (!meta.root_checksum) {
    return fail(Code::kFailedPrecondition,
                "bolt " + *view_.path + ": another program has written the file last");
  }
  TRUSS_TRY(visit({{meta.root, *meta.root_checksum}}, Tree::kTopLevel, 0));
  return std::move(pages_);
}

/// Visits sibling pages. Their reads are announced together, so that the disk overlaps them.
Result<> TreeSurvey::visit(std::vector<LeafName> links, Tree tree, int depth) {
  if (depth > kMaxWalkDepth) return malformed();
  if (tree == Tree::kSurveyed) TRUSS_TRY(skip_known(links));
  std::string storage;
  for (std::size_t i = 0; i < links.size(); ++i) {
    const LeafName& link = links[i];
    TRUSS_ASSIGN(const PageRef page, source_.load(link.page, link.checksum, 1, storage));
    last_read_ = {link.page, std::uint64_t{page.overflow()} + 1};
    TRUSS_TRY(add(last_read_));
    // Siblings usually have the same size as the first one.
    if (i == 0) {
      announce_reads(file_, std::span(links).subspan(1), view_.page_size,
                     std::min(last_read_.count, PageSource::kMaxRun) * view_.page_size);
    }
    if (!page.leaf) {
      TRUSS_TRY(branch(page, tree, depth));
    } else {
      TRUSS_TRY(tree == Tree::kSurveyed ? visitor_.read(link, page)
                                        : buckets_in(page, tree, depth));
    }
  }
  return {};
}

Result<> TreeSurvey::skip_known(std::vector<LeafName>& links) {
  std::vector<LeafName> unknown;
  for (const LeafName& link : links) {
    if (const std::uint64_t pages = visitor_.recognize(link); pages > 0) {
      TRUSS_TRY(add({link.page, pages}));
    } else {
      unknown.push_back(link);
    }
  }
  links = std::move(unknown);
  return {};
}

Result<> TreeSurvey::branch(const PageRef& page, Tree tree, int depth) {
  std::vector<LeafName> children;
  children.reserve(page.count);
  for (std::uint32_t i = 0; i < page.count; ++i) {
    ByteView key;
    if (!page.key(i, key) || page.child(i) >= view_.page_limit) return malformed();
    children.push_back({page.child(i), page.checksum(i), crc32c(key)});
  }
  return visit(std::move(children), tree, depth + 1);
}

Result<> TreeSurvey::buckets_in(const PageRef& leaf, Tree tree, int depth) {
  for (std::uint32_t i = 0; i < leaf.count; ++i) {
    KeyValue pair;
    if (!leaf.pair(i, pair)) return malformed();
    const bool surveyed = tree == Tree::kTopLevel && pair.key == bucket_;
    if (!pair.is_bucket || (!surveyed && extent_ == Extent::kOneBucket)) continue;
    if (pair.value.size() < kBucketHeaderBytes || depth > kMaxWalkDepth) return malformed();
    if (const auto root = load_le<std::uint64_t>(pair.value.data()); root != 0) {
      TRUSS_TRY(visit({{root, root_checksum_of(pair.value)}},
                      surveyed ? Tree::kSurveyed : Tree::kOther, depth + 1));
      continue;
    }
    PageRef inlined;
    if (!View::load_inline(pair.value, inlined)) return malformed();
    TRUSS_TRY(buckets_in(inlined, Tree::kOther, depth + 1));
  }
  return {};
}

Result<> TreeSurvey::add(Run run) {
  const bool in_range = run.first >= kFirstDataPage && run.first < view_.page_limit &&
                        run.count <= view_.page_limit - run.first;
  if (in_range && pages_.insert(run)) return {};
  return Unexpected(view_.corrupt_page(run.first, "the page is referenced twice or out of range"));
}

Unexpected TreeSurvey::malformed() const {
  return Unexpected(view_.corrupt_page(last_read_.first, "the tree is malformed near this page"));
}

Result<> survey_bucket(const Tx& tx, File& file, ByteView bucket, LeafVisitor& visitor) {
  TreeSurvey survey(tx.view(), file, bucket, visitor, TreeSurvey::Extent::kOneBucket);
  return survey.run(tx.meta()).map([](const PageSet&) {});
}

}  // namespace truss::bolt
