#include "truss/recovery/corrupt_pages.h"

#include <set>

#include "truss/bolt/meta_pages.h"
#include "truss/schema/readable.h"

namespace truss::recovery {
namespace {

constexpr std::size_t kMaxNamedPages = 8;
constexpr std::size_t kMaxKeptPages = 1024;

std::string page_dump(File& file, const DatabaseCorruption& damage) {
  const auto choice = bolt::read_head(file).and_then(
      [](const std::string& head) { return bolt::choose_meta(head, ""); });
  const std::uint64_t size = choice ? choice->meta.page_size : bolt::kDefaultPageSize;
  std::set<std::uint64_t> ids = {0, 1};
  for (const bolt::Corruption& corruption : damage.pages) {
    if (ids.size() < kMaxKeptPages) ids.insert(corruption.page);
  }
  std::string dump;
  for (const std::uint64_t id : ids) {
    std::string page(size, '\0');
    page.resize(file.pread(page, id * size).value_or(0));
    dump += "\npage " + std::to_string(id) + ", " + std::to_string(page.size()) + " bytes\n" + page;
  }
  return dump;
}

}  // namespace

DatabaseCorruption corruption_of(std::vector<bolt::Corruption> pages) {
  std::string summary = pages.front().message;
  for (std::size_t i = 1; i < std::min(pages.size(), kMaxNamedPages); ++i) {
    summary += "; " + pages[i].message;
  }
  if (pages.size() > kMaxNamedPages) {
    summary += "; " + std::to_string(pages.size() - kMaxNamedPages) + " more pages are corrupt";
  }
  return {schema::with_revisions(summary), std::move(pages)};
}

Result<std::string> keep_corrupt_pages(Quarantine& quarantine, File* file,
                                       const DatabaseCorruption& damage) {
  return quarantine.keep("db-pages",
                         damage.summary + (file != nullptr ? page_dump(*file, damage) : "\n"));
}

}  // namespace truss::recovery
