#include "session.h"
#include "truss/bolttool/etcd.h"
#include "truss/bolttool/shown_page.h"
#include "truss/display/display_options.h"

// page-item: one element of a page, also of one that the tree doesn't reach.
namespace truss::boltctl {
namespace {

struct ItemWanted {
  std::string file;
  std::string page;
  std::string item;
  display::DisplayOptions forms{"boltctl"};
  std::int64_t slot = -1;
  bool key_only = false;
  bool value_only = false;
  bool raw = false;
};

Result<> check_words(const ItemWanted& w) {
  if (w.key_only && w.value_only)
    return fail(Code::kInvalidArgument, "--key-only and --value-only cannot be used together");
  if (w.raw && !w.key_only && !w.value_only)
    return fail(Code::kInvalidArgument, "--raw requires --key-only or --value-only");
  return {};
}

Result<PageElement> find_element(const ShownPage& page, const std::string& item) {
  TRUSS_ASSIGN(const std::uint64_t index, parse_count(item, "element index"));
  const std::uint64_t count = page.has_elements() ? page.count() : 0;
  if (index >= count) {
    return fail(Code::kInvalidArgument, "bolt " + page.image.path() + ": page " +
                                            std::to_string(page.id) + " has no element " + item +
                                            " (it has " + std::to_string(count) +
                                            " elements, numbered from 0)");
  }
  const PageElement e = page.element(static_cast<std::uint32_t>(index));
  if (!e.readable) return Unexpected(page.explain(e));
  return e;
}

void print_item(const ShownPage& page, const PageElement& e, const ItemWanted& wanted,
                tool::Format format, std::ostream& out) {
  if (format == tool::Format::kJson) {
    out << tool::json_line([&](tool::JsonWriter& json) {
      json.field("page", page.id).field("index", e.index);
      if (!wanted.value_only) json.bytes("key", e.kv.key);
      if (!wanted.key_only) write_element_value(json, page, e);
    });
    return;
  }
  const std::string key = wanted.value_only ? "" : pair_text(page.path, e.kv).key;
  const std::string value = wanted.key_only ? "" : element_value(page, e);
  if (format == tool::Format::kTable) {
    out << tool::render_rows({tool::Record().show("key", key).show("value", value)}, format);
    return;
  }
  out << key << (wanted.key_only || wanted.value_only ? "" : "  ") << value << "\n";
}

Result<int> show_item(Session& session, const Image& image, const ItemWanted& wanted,
                      tool::Console& console) {
  TRUSS_TRY(check_words(wanted));
  TRUSS_ASSIGN(const std::uint64_t id, parse_page_id(image, wanted.page));
  TRUSS_ASSIGN(const auto shown, wanted.forms.open(session, console));
  Places places(image, [&] { return census_of(session, console, image); });
  const ShownPage page(image, places.of(id), id, shown);
  TRUSS_ASSIGN(const PageElement e, find_element(page, wanted.item));
  if (wanted.raw && wanted.value_only && !page.leaf())
    return fail(
        Code::kInvalidArgument,
        "--raw --value-only requires a leaf page: the elements of a branch page have no value");
  if (wanted.raw) {
    console.out << (wanted.key_only ? e.kv.key : e.kv.value);
  } else {
    print_item(page, e, wanted, session.output.format(), console.out);
  }
  return tool::kFine;
}

}  // namespace

void add_page_item(tool::Command& root, Session& session) {
  auto wanted = std::make_shared<ItemWanted>();
  tool::Command& command = root.command(
      "page-item",
      "show one element (a key and its value) of a page, even if the page is unreachable");
  command.argument("FILE", "bolt file or data directory", &wanted->file, tool::Hint::kFile)
      .argument("PAGE", "page number", &wanted->page)
      .argument("ITEM", "index of the element in the page, starting at 0", &wanted->item)
      .flag("--key-only", "print only the key of the selected page element", &wanted->key_only)
      .flag("--value-only",
            "print only the value of the selected page element; on a branch page, print the number "
            "of the child page",
            &wanted->value_only)
      .flag(
          "--raw",
          "write the raw bytes of the key or value to stdout; requires --key-only or --value-only",
          &wanted->raw)
      .ignores_with("--output,--write-out", "--raw")
      .example("Show the third element of page 17:", "boltctl page-item db 17 2")
      .example("Save a value from an unreachable page to a file:",
               "boltctl page-item db 40 0 --value-only --raw >value")
      .run([&session, wanted](tool::Console& console) {
        return with_image(
            session, console, wanted->file,
            [&](const Image& image) { return show_item(session, image, *wanted, console); },
            {.slot = static_cast<int>(wanted->slot), .raw = true});
      });
  wanted->forms.add_to(command);
  add_state_option(command, &wanted->slot);
}

}  // namespace truss::boltctl
