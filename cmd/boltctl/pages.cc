#include <algorithm>
#include <cstdio>

#include "session.h"
#include "truss/bolttool/page_header.h"

// pages: one line a page.
namespace truss::boltctl {
namespace {

struct PagesWanted {
  std::string file;
  std::int64_t slot = -1;
  std::vector<std::string> types;
};

/// Prints pages as they come: text a line each, JSON an object a line.
class PageList {
 public:
  PageList(const Image& image, const Census& census, tool::Format format, std::ostream& out)
      : image_(image), census_(census), format_(format), out_(out) {
    if (format_ == tool::Format::kText) out_ << "ID         TYPE       ITEMS OVERFLOW  BUCKET\n";
  }

  void add(std::uint64_t id) {
    const std::string use = use_name(census_.pages[id]);
    const bool tree = in_tree(census_.pages[id]);
    const PageHeader header(image_.page_bytes(id));
    const std::string bucket = tree ? shown_path(census_.buckets[census_.owner[id]].path) : "";
    if (format_ == tool::Format::kJson) {
      out_ << tool::json_line([&](tool::JsonWriter& json) {
        json.field("id", id).field("type", use);
        if (!tree) return;
        json.field("items", header.count)
            .field("overflow", header.overflow)
            .field("bucket", bucket);
      });
      return;
    }
    const std::string name = tree && bucket.empty() ? "(top level)" : bucket;
    const std::string items = tree ? std::to_string(header.count) : "";
    const std::string overflow = tree ? std::to_string(header.overflow) : "";
    if (format_ == tool::Format::kTable) {
      table_.add({id, use, items, overflow, name});
      return;
    }
    char line[96];
    std::snprintf(line, sizeof line, "%-10llu %-9s", static_cast<unsigned long long>(id),
                  use.c_str());
    out_ << line;
    if (tree) {
      std::snprintf(line, sizeof line, " %6s %8s  ", items.c_str(), overflow.c_str());
      out_ << line << name;
    }
    out_ << "\n";
  }
  void finish() {
    if (format_ == tool::Format::kTable) table_.finish();
  }

 private:
  const Image& image_;
  const Census& census_;
  const tool::Format format_;
  std::ostream& out_;
  tool::TableStream table_{out_,
                           {{"ID", "id"},
                            {"TYPE", "type"},
                            {"ITEMS", "items"},
                            {"OVERFLOW", "overflow"},
                            {"BUCKET", "bucket"}},
                           tool::Format::kTable};
};

Result<int> list_pages(Session& session, const Image& image, const PagesWanted& wanted,
                       tool::Console& console) {
  const Census census = census_of(session, console, image);
  PageList list(image, census, session.output.format(), console.out);
  for (std::uint64_t id = 0; id < census.pages.size(); ++id) {
    if (wanted.types.empty() || std::ranges::count(wanted.types, use_name(census.pages[id])) > 0)
      list.add(id);
  }
  list.finish();
  return verdict(session, console, census, image);
}

}  // namespace

void add_pages(tool::Command& root, Session& session) {
  auto list = std::make_shared<PagesWanted>();
  tool::Command& pages =
      root.command("pages", "list all pages with their type, element count and bucket");
  pages.argument("FILE", "bolt file or data directory", &list->file, tool::Hint::kFile)
      .add({"--type",
            "TYPE",
            "list only pages of this type; may be repeated. A lost page is neither in use nor free",
            tool::Target(&list->types),
            {"free", "meta", "freelist", "leaf", "branch", "overflow", "lost"},
            tool::Hint::kNone,
            ""})
      .describe("With -o json, prints one object per line.")
      .example("List the pages that are neither reachable nor free:",
               "boltctl pages db --type lost")
      .run([&session, list](tool::Console& console) {
        return with_image(
            session, console, list->file,
            [&](const Image& image) { return list_pages(session, image, *list, console); },
            {.slot = static_cast<int>(list->slot), .raw = true});
      });
  add_state_option(pages, &list->slot);
}

}  // namespace truss::boltctl
