#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "truss/bolttool/census.h"

namespace truss::bolttool {

/// What a state makes of a page.
struct PagePlace {
  std::string use = "past the last page";  ///< or page_header.h's use_name()
  std::vector<ByteView> path{};            ///< of the bucket that it is part of
};

/// Tells of single pages without a walk over the whole file, where their first key leads to them.
class Places {
 public:
  /// \param count  takes the census that the other pages need
  Places(const Image& image, std::function<Census()> count)
      : image_(image), count_(std::move(count)) {}

  PagePlace of(std::uint64_t id);
  const Census& census();

 private:
  const Image& image_;
  std::function<Census()> count_;
  std::optional<Census> census_;
};

}  // namespace truss::bolttool
