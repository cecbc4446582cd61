#pragma once

#include "truss/bolt/survey.h"

namespace truss::bolt {

enum class SurveyExtent : std::uint8_t { kOneBucket, kAllBuckets };

/// Implements survey.h. Returns the pages of `meta` that belong to the extent.
Result<PageSet> survey_tree(const View& view, const Meta& meta, File& file, ByteView bucket,
                            LeafVisitor& visitor, SurveyExtent extent);

}  // namespace truss::bolt
