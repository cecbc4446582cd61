#pragma once

#include "page_source.h"
#include "truss/bolt/survey.h"

namespace truss::bolt {

/// The walk behind survey.h. Thread: one.
class TreeSurvey {
 public:
  enum class Extent : std::uint8_t { kOneBucket, kAllBuckets };

  /// All references are borrowed.
  TreeSurvey(const View& view, File& file, ByteView bucket, LeafVisitor& visitor, Extent extent)
      : view_(view),
        file_(file),
        source_(view, &file),
        bucket_(bucket),
        visitor_(visitor),
        extent_(extent),
        pages_(view.page_limit) {}

  /// Returns the pages of `meta` that belong to the extent. Call it once.
  Result<PageSet> run(const Meta& meta);

 private:
  enum class Tree : std::uint8_t { kTopLevel, kSurveyed, kOther };

  Result<> visit(std::vector<LeafName> links, Tree tree, int depth);
  Result<> skip_known(std::vector<LeafName>& links);
  Result<> branch(const PageRef& page, Tree tree, int depth);
  Result<> buckets_in(const PageRef& leaf, Tree tree, int depth);
  Result<> add(Run run);
  Unexpected malformed() const;

  const View& view_;
  File& file_;
  PageSource source_;
  const ByteView bucket_;
  LeafVisitor& visitor_;
  const Extent extent_;
  PageSet pages_;
  Run last_read_{0, 1};
};

}  // namespace truss::bolt
