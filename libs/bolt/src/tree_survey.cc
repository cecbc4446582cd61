#include "tree_survey.h"

#include <algorithm>
#include <span>

#include "truss/bolt/tree_walk.h"
#include "truss/common/crc32c.h"

/// A survey walks a tree but skips the leaves of one bucket that the visitor has seen before. At
/// each branch, note() asks the visitor which children it recognizes, and visit_unknown() then
/// reads the others. A "link" (LeafName) is a parent's reference to a child: its page ID and
/// checksums. To "announce" a read is to ask the kernel to read those bytes ahead.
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

class TreeSurvey : public TreeWalk<TreeSurvey> {
 public:
  TreeSurvey(const View& view, File& file, PageSet& pages, ByteView bucket, LeafVisitor& visitor,
             SurveyExtent extent)
      : TreeWalk(view, &file, &pages),
        file_(file),
        bucket_(bucket),
        visitor_(visitor),
        extent_(extent) {}

  void visit_page(const PageRef& page, const Subtree& at) {
    // If this is the first of several unknown siblings, announce the others, assuming the same
    // size.
    const std::span<const LeafName> siblings = std::exchange(unannounced_, {});
    if (!siblings.empty() && visitor_.wants_read_ahead()) {
      announce_reads(file_, siblings, view_.page_size,
                     std::min(page.bytes, PageSource::kMaxRun * view_.page_size));
    }
    if (page.leaf && surveyed_) return static_cast<void>(require(visitor_.read(name_, page)));
    TreeWalk::visit_page(page, at);
    visit_unknown(at.depth + 1, at.nesting);
  }

  void visit_child(const PageRef& parent, std::uint32_t i, const Subtree& at) {
    ByteView key;
    if (!parent.key(i, key) || at.root >= view_.page_limit)
      return bad_element(parent, i, {parent.id(), {}});
    note({at.root, *at.checksum, crc32c(key)});
  }

  void visit_contents(const KeyValue& element, const PageRef* inlined, const Subtree& at) {
    const bool surveyed = at.nesting == 1 && element.key == bucket_;
    if (!surveyed && extent_ == SurveyExtent::kOneBucket) return;
    if (inlined != nullptr) return visit_leaf(*inlined, at);
    surveyed_ = surveyed;
    note({at.root, *at.checksum});
    visit_unknown(at.depth, at.nesting);
    surveyed_ = false;
  }

 private:
  /// Marks the pages of a recognized leaf as used, or queues the link for visit_unknown().
  void note(const LeafName& link) {
    const std::uint64_t pages = surveyed_ ? visitor_.recognize(link) : 0;
    if (pages == 0) return unknown_.push_back(link);
    const bool in_range = link.page >= kFirstDataPage && link.page < view_.page_limit &&
                          pages <= view_.page_limit - link.page;
    if (in_range && seen_->insert({link.page, pages})) return;
    on_fault({}, view_.corrupt_page(link.page, "the page is referenced twice or out of range"));
  }

  /// Visits sibling pages. Their reads are announced together, so that the disk overlaps them.
  void visit_unknown(int depth, std::uint32_t nesting) {
    const std::vector<LeafName> links = std::exchange(unknown_, {});
    if (!links.empty()) unannounced_ = std::span(links).subspan(1);
    for (const LeafName& link : links) {
      name_ = link;
      visit_subtree({link.page, {}, depth, nesting, link.checksum});
    }
  }

  File& file_;
  const ByteView bucket_;
  LeafVisitor& visitor_;
  const SurveyExtent extent_;
  bool surveyed_ = false;  ///< The walk is inside `bucket_`.
  LeafName name_;          ///< the link to the current page
  std::vector<LeafName> unknown_;
  // Siblings to announce once the first one's size is known.
  std::span<const LeafName> unannounced_;
};

}  // namespace

Result<PageSet> survey_tree(const View& view, const Meta& meta, File& file, ByteView bucket,
                            LeafVisitor& visitor, SurveyExtent extent) {
  if (!meta.root_checksum) {
    return fail(Code::kFailedPrecondition,
                "bolt " + *view.path + ": another program has written the file last");
  }
  PageSet pages(view.page_limit);
  TreeSurvey survey(view, file, pages, bucket, visitor, extent);
  survey.visit_subtree(PageWalk::whole(meta));
  return survey.status().transform([&] { return std::move(pages); });
}

Result<> survey_bucket(const Tx& tx, File& file, ByteView bucket, LeafVisitor& visitor) {
  return survey_tree(view_of(tx), meta_of(tx), file, bucket, visitor, SurveyExtent::kOneBucket)
      .transform([](const PageSet&) {});
}

}  // namespace truss::bolt
