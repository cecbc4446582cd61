#pragma once

#include <string>
#include <vector>

#include "truss/bolttool/image.h"
#include "truss/bolttool/page_header.h"
#include "truss/bolttool/page_place.h"
#include "truss/display/value_display.h"
#include "truss/tool/values.h"

namespace truss::bolttool {

/// One element of a leaf or branch page, as far as it can be read.
struct PageElement {
  std::uint32_t index = 0;
  bool readable = false;
  bolt::KeyValue kv;
  std::uint64_t child = 0;  ///< of a branch
};

/// A page, what its bytes say and what this state makes of it.
class ShownPage {
 public:
  /// \param id  below image.file_pages()
  ShownPage(const Image& image, PagePlace place, std::uint64_t id,
            const display::ValueDisplay& values);

  const Image& image;
  const display::ValueDisplay& shown;
  const std::uint64_t id;
  const PageHeader header;
  std::string use;             ///< in this state
  std::vector<ByteView> path;  ///< of the bucket that it is part of

  bool leaf() const { return header.flags == bolt::kLeafFlag; }
  bool has_elements() const {
    return id >= bolt::kFirstDataPage && (leaf() || header.flags == bolt::kBranchFlag);
  }
  bool has_freelist() const {
    return id >= bolt::kFirstDataPage && header.flags == bolt::kFreelistFlag;
  }
  /// Elements that its header counts and that fit into it.
  std::uint32_t count() const { return elements_.count; }
  /// \param index  below count()
  PageElement element(std::uint32_t index) const;
  /// kCorruption for an element that isn't readable.
  Error explain(const PageElement& e) const {
    return image.view().explain_element(elements_, e.index);
  }

 private:
  bolt::PageRef elements_;
};

/// The value of a leaf's element, decoded if it is etcd's, or `-> page 7`.
std::string element_value(const ShownPage& page, const PageElement& e);
/// Key and value, or what is wrong with them.
std::string element_text(const ShownPage& page, const PageElement& e);
/// The same as fields of an open JSON object.
void write_element_value(tool::JsonWriter& json, const ShownPage& page, const PageElement& e);

/// A number as the user wrote it. Errors: kInvalidArgument, naming `what` it should be.
Result<std::uint64_t> parse_count(const std::string& word, const char* what);
/// The number of a page of the file. Errors: kInvalidArgument.
Result<std::uint64_t> parse_page_id(const Image& image, const std::string& word);

}  // namespace truss::bolttool
