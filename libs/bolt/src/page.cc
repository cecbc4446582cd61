#include "truss/bolt/page.h"

#include "page_checksum.h"

namespace truss::bolt {
namespace {

std::string number(std::uint64_t n) { return std::to_string(n); }

}  // namespace

std::string View::where(const char* at) const {
  const auto offset = reinterpret_cast<std::uintptr_t>(at) - reinterpret_cast<std::uintptr_t>(base);
  if (at == nullptr || offset >= page_limit * page_size) return "a page not yet written";
  return "page " + number(offset / page_size) + " at offset " + number(offset);
}

Error View::corrupt(const char* at, const std::string& what) const {
  return Error{Code::kCorruption, "bolt " + *path + ": " + where(at) + ": " + what};
}

Error View::explain(std::uint64_t id) const {
  if (id < kFirstDataPage || id >= page_limit) {
    return Error{Code::kCorruption, "bolt " + *path + ": page " + number(id) +
                                        " is referenced but is outside the valid page range [2, " +
                                        number(page_limit) + ")"};
  }
  return explain(id, base + id * page_size);
}

Error View::corrupt_page(std::uint64_t id, const std::string& what) const {
  return Error{Code::kCorruption, "bolt " + *path + ": page " + number(id) + " at offset " +
                                      number(id * page_size) + ": " + what};
}

Error View::explain(std::uint64_t id, const char* p) const {
  const auto own_id = load_le<std::uint64_t>(p);
  const auto flags = load_le<std::uint16_t>(p + 8);
  const auto count = load_le<std::uint16_t>(p + 10);
  const auto overflow = load_le<std::uint32_t>(p + 12);
  if (own_id != id)
    return corrupt_page(id, "the page header has the wrong page ID " + number(own_id));
  if (overflow >= page_limit - id) {
    return corrupt_page(id, "its " + number(overflow) +
                                " overflow pages extend past the end of the data at page " +
                                number(page_limit));
  }
  if (flags != kLeafFlag && flags != kBranchFlag) {
    return corrupt_page(id, "flags " + number(flags) + " are neither leaf (2) nor branch (1)");
  }
  if (PageRef page; page.read_header(p, (std::uint64_t{overflow} + 1) * page_size)) {
    return corrupt_page(id, describe_mismatch(page));
  }
  return corrupt_page(id,
                      "its " + number(count) +
                          " elements do not fit in the page, or the page is an empty branch page");
}

Error View::explain_element(const PageRef& page, std::uint32_t i) const {
  const char* e = page.data + page.element_at(i);
  return corrupt(e, "element " + number(i) + " of " + number(page.count) +
                        " points outside its page of " + number(page.bytes) + " bytes");
}

}  // namespace truss::bolt
