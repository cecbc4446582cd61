#include "truss/bolttool/shown_page.h"

#include <algorithm>

#include "truss/bolttool/etcd.h"
#include "truss/common/parse_number.h"

namespace truss::bolttool {

ShownPage::ShownPage(const Image& of, PagePlace place, std::uint64_t page,
                     const display::ValueDisplay& values)
    : image(of),
      shown(values),
      id(page),
      header(of.page_bytes(page)),
      use(std::move(place.use)),
      path(std::move(place.path)) {
  const std::uint64_t pages = std::min(std::uint64_t{header.overflow} + 1, of.file_pages() - id);
  elements_.data = of.page_bytes(id);
  elements_.bytes = pages * of.page_size();
  elements_.leaf = leaf();
  const std::uint64_t most = (elements_.bytes - bolt::kHeaderBytes) / bolt::kElementBytes;
  elements_.count = static_cast<std::uint32_t>(std::min<std::uint64_t>(header.count, most));
}

PageElement ShownPage::element(std::uint32_t index) const {
  PageElement e;
  e.index = index;
  e.readable = leaf() ? elements_.pair(index, e.kv) : elements_.key(index, e.kv.key);
  e.child = leaf() ? 0 : elements_.child(index);
  return e;
}

std::string element_value(const ShownPage& page, const PageElement& e) {
  return page.leaf() ? pair_text(page.path, e.kv, page.shown).value
                     : "-> page " + std::to_string(e.child);
}

std::string element_text(const ShownPage& page, const PageElement& e) {
  if (!e.readable) return "element points outside its page";
  return pair_text(page.path, e.kv, {tool::Values::kHidden}).key + "  " + element_value(page, e);
}

void write_element_value(tool::JsonWriter& json, const ShownPage& page, const PageElement& e) {
  if (!page.leaf()) {
    json.field("child", e.child);
  } else if (e.kv.is_bucket) {
    json.field("isBucket", true);
  } else {
    tool::write_value(json, "value", e.kv.value, shown_values(e.kv, tool::Values::kShown));
    write_decoded(json, page.path, e.kv, page.shown);
  }
}

Result<std::uint64_t> parse_count(const std::string& word, const char* what) {
  if (const auto number = parse_number<std::uint64_t>(word)) return *number;
  return fail(Code::kInvalidArgument, std::string("invalid ") + what + " " + truss::quoted(word) +
                                          ": expected a non-negative integer");
}

Result<std::uint64_t> parse_page_id(const Image& image, const std::string& word) {
  TRUSS_ASSIGN(const std::uint64_t id, parse_count(word, "page number"));
  if (id < image.file_pages()) return id;
  return fail(Code::kInvalidArgument, "bolt " + image.path() + ": page " + word +
                                          " is past the end of the file, which has " +
                                          std::to_string(image.file_pages()) + " pages");
}

}  // namespace truss::bolttool
