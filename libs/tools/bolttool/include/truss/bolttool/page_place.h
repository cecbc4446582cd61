#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "truss/bolttool/census.h"

namespace truss::bolttool {

/// How the selected state of a file uses a page.
struct PagePlace {
  std::string use = "past the last page";  ///< or a value of use_name() in page_header.h
  std::vector<ByteView> path{};            ///< path of the bucket that owns the page
};

/// Finds out how individual pages are used. It first searches the trees for the page's first key,
/// and walks the entire file only if that search does not reach the page.
class Places {
 public:
  /// \param count  classifies all pages; called at most once, when that census is first needed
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
