#include <cstdio>

#include "session.h"
#include "truss/bolt/freelist_page.h"
#include "truss/bolttool/shown_page.h"
#include "truss/display/display_options.h"

// page: what is in some pages, whether the tree reaches them or not.
namespace truss::boltctl {
namespace {

struct PageWanted {
  std::string file;
  std::vector<std::string> ids;
  display::DisplayOptions forms{"boltctl"};
  std::int64_t slot = -1;
  bool all = false;
  bool hex = false;
};

void hex_dump(const char* bytes, std::uint64_t offset, std::uint64_t size, std::ostream& out) {
  const std::string zeros(16, '\0');
  bool skipping = false;
  for (std::uint64_t at = 0; at < size; at += 16) {
    const ByteView row(bytes + at, std::min<std::uint64_t>(16, size - at));
    if (row == zeros && at > 0 && at + 16 < size) {
      if (!skipping) out << "*\n";
      skipping = true;
      continue;
    }
    skipping = false;
    char place[24];
    std::snprintf(place, sizeof place, "%08llx ", static_cast<unsigned long long>(offset + at));
    out << place;
    std::string shown;
    for (std::size_t i = 0; i < row.size(); ++i) {
      if (i % 8 == 0) out << " ";
      out << to_hex(row.substr(i, 1)) << " ";
      shown += row[i] >= ' ' && row[i] <= '~' ? row[i] : '.';
    }
    out << " |" << shown << "|\n";
  }
}

void print_elements(const ShownPage& page, std::ostream& out) {
  for (std::uint32_t i = 0; i < page.count(); ++i) {
    out << "  " << i << "  " << element_text(page, page.element(i)) << "\n";
  }
  if (page.header.count > page.count()) {
    out << "  ... the page header claims " << page.header.count
        << " elements, more than fit in the page\n";
  }
}

void print_freelist(const Image& image, std::uint64_t id, std::ostream& out) {
  const auto list = bolt::read_freelist(image.view(), id);
  if (!list) {
    out << "  " << list.error().message << "\n";
    return;
  }
  out << "  " << list->ids.size() << " free pages:";
  for (const std::uint64_t page : list->ids) out << " " << page;
  out << "\n";
}

std::string meta_line(const MetaPage& page) {
  if (!page.meta) return page.fault;
  return "transaction " + std::to_string(page.meta->txid) + ", root " +
         std::to_string(page.meta->root);
}

void print_text(const ShownPage& page, bool hex, std::ostream& out) {
  const PageHeader& header = page.header;
  const std::uint64_t offset = page.id * page.image.page_size();
  out << "page " << page.id << " at offset " << offset << ": " << type_name(header.flags) << ", "
      << header.count << " elements, " << header.overflow
      << " overflow pages; current use: " << page.use << "\n";
  if (page.id < bolt::kFirstDataPage) {
    out << "  " << meta_line(page.image.metas()[page.id]) << "\n";
  } else if (header.id != page.id) {
    out << "  the page header has a different page number: " << header.id << "\n";
  }
  if (page.has_freelist()) print_freelist(page.image, page.id, out);
  if (page.has_elements()) print_elements(page, out);
  if (hex) hex_dump(page.image.page_bytes(page.id), offset, page.image.page_size(), out);
}

void write_element(tool::JsonWriter& json, const ShownPage& page, const PageElement& e) {
  json.begin_object().field("index", e.index).field("readable", e.readable);
  if (e.readable) {
    json.bytes("key", e.kv.key);
    write_element_value(json, page, e);
  }
  json.end_object();
}

void write_page(tool::JsonWriter& json, const ShownPage& page, bool hex) {
  json.field("id", page.id)
      .field("offset", page.id * page.image.page_size())
      .field("type", type_name(page.header.flags))
      .field("items", page.header.count)
      .field("overflow", page.header.overflow)
      .field("headerId", page.header.id)
      .field("use", page.use)
      .field("bucket", shown_path(page.path));
  if (page.has_freelist()) {
    const auto list = bolt::read_freelist(page.image.view(), page.id);
    list ? json.field("freePages", list->ids) : json.field("fault", list.error().message);
  }
  if (page.has_elements()) {
    json.key("elements").begin_array();
    for (std::uint32_t i = 0; i < page.count(); ++i) write_element(json, page, page.element(i));
    json.end_array();
  }
  if (hex) json.field("hex", to_hex({page.image.page_bytes(page.id), page.image.page_size()}));
}

/// The table format has the elements of all pages in one box.
void add_rows(tool::TableStream& table, const ShownPage& page) {
  const std::string type = type_name(page.header.flags);
  if (!page.has_elements()) table.add({page.id, type, page.use, "", ""});
  for (std::uint32_t i = 0; page.has_elements() && i < page.count(); ++i)
    table.add({page.id, type, page.use, std::to_string(i), element_text(page, page.element(i))});
}

/// The pages named, or all but overflow pages, which belong to the one before.
Result<std::vector<std::uint64_t>> wanted_ids(const Image& image, Places& places,
                                              const PageWanted& wanted) {
  std::vector<std::uint64_t> out;
  for (const std::string& word : wanted.ids) {
    TRUSS_ASSIGN(const std::uint64_t id, parse_page_id(image, word));
    out.push_back(id);
  }
  if (!wanted.all) return out;
  const std::vector<PageUse>& pages = places.census().pages;
  for (std::uint64_t id = 0; id < pages.size(); ++id) {
    if (pages[id] != PageUse::kOverflow) out.push_back(id);
  }
  return out;
}

Result<int> show_pages(Session& session, const Image& image, const PageWanted& wanted,
                       tool::Console& console) {
  if (wanted.ids.empty() != wanted.all)
    return fail(Code::kInvalidArgument, "specify either page numbers or --all, but not both");
  const tool::Format format = session.output.format();
  TRUSS_ASSIGN(const auto shown, wanted.forms.open(session, console));
  Places places(image, [&] { return census_of(session, console, image); });
  TRUSS_ASSIGN(const std::vector<std::uint64_t> ids, wanted_ids(image, places, wanted));
  tool::TableStream table(
      console.out, {{"PAGE", ""}, {"TYPE", ""}, {"USE", ""}, {"ELEMENT", ""}, {"CONTENT", ""}},
      format);
  for (const std::uint64_t id : ids) {
    const ShownPage page(image, places.of(id), id, shown);
    if (format == tool::Format::kTable) {
      add_rows(table, page);
    } else if (format == tool::Format::kJson) {
      console.out << tool::json_line([&](auto& json) { write_page(json, page, wanted.hex); });
    } else {
      print_text(page, wanted.hex, console.out);
    }
  }
  if (format == tool::Format::kTable) table.finish();
  return tool::kFine;
}

}  // namespace

void add_page(tool::Command& root, Session& session) {
  auto one = std::make_shared<PageWanted>();
  tool::Command& page =
      root.command("page", "show the contents of pages, including unreachable ones");
  page.argument("FILE", "bolt file or data directory", &one->file, tool::Hint::kFile)
      .arguments("PAGE", "numbers of the pages to show", &one->ids, 0)
      .flag("--all", "show every allocated page, including free pages", &one->all)
      .flag("--hex", "also print a hex dump of each page", &one->hex)
      .describe("With -o json, prints one object per line.")
      .ignores("--hex", "with -o table",
               [&session] { return session.format() == tool::Format::kTable; })
      .example("Inspect a page that `boltctl check` reported:", "boltctl page db 17 --hex")
      .example("Export all pages as JSON:", "boltctl page db --all -o json")
      .run([&session, one](tool::Console& console) {
        return with_image(
            session, console, one->file,
            [&](const Image& image) { return show_pages(session, image, *one, console); },
            {.slot = static_cast<int>(one->slot), .raw = true});
      });
  one->forms.add_to(page);
  add_state_option(page, &one->slot);
}

}  // namespace truss::boltctl
