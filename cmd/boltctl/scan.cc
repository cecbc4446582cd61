#include "session.h"
#include "truss/bolt/verify.h"
#include "truss/bolttool/etcd.h"
#include "truss/bolttool/key_search.h"
#include "truss/bolttool/loose_leaf.h"
#include "truss/bolttool/page_header.h"
#include "truss/display/display_options.h"
#include "truss/schema/key_value.h"
#include "truss/schema/revision.h"

// scan: the pairs of every leaf page, whether the tree reaches it or not.
namespace truss::boltctl {
namespace {

struct ScanWanted {
  std::string file;
  std::vector<std::string> prefixes;
  std::int64_t from = 0;
  bool redact = false;
  display::DisplayOptions forms{"boltctl"};
};

/// True for what --from-rev and --prefix ask for.
bool is_wanted(const ScanWanted& wanted, PrefixFilter& filter, const bolt::KeyValue& kv) {
  if (wanted.from == 0 && wanted.prefixes.empty()) return true;
  const auto revision = schema::decode_revision(kv.key);
  if (revision) return revision->revision.main >= wanted.from && filter.matches({"key"}, kv);
  const auto record = schema::decode_key_value(kv.value);  // Only the revision may be corrupt.
  return record && record->version > 0 && record->mod_revision >= wanted.from &&
         filter.matches(record->key);
}

/// Returns the pairs of etcd's `key` bucket if `kv` is that bucket and it is stored inline, which
/// is the case in a very small database. Such a bucket has no page of its own to scan.
std::vector<bolt::KeyValue> inline_revisions(const bolt::KeyValue& kv) {
  std::vector<bolt::KeyValue> revisions;
  if (!kv.is_bucket || kv.key != "key") return revisions;
  bolt::PageRef page;
  if (!bolt::View::load_inline(kv.value, page) || load_le<std::uint64_t>(kv.value.data()) != 0)
    return revisions;
  // Like the rest of the scan, this keeps whatever is readable in a corrupt bucket.
  for (std::uint32_t i = 0; i < page.count; ++i) {
    if (bolt::KeyValue revision; page.pair(i, revision)) revisions.push_back(revision);
  }
  return revisions;
}

/// Prints pairs with the page they are on.
class Findings {
 public:
  Findings(tool::Format format, const display::ValueDisplay& values, std::ostream& out)
      : format_(format), values_(values), out_(out) {}

  void add(std::uint64_t page, const std::string& use, const std::vector<ByteView>& path,
           const bolt::KeyValue& kv) {
    empty_ = false;
    if (format_ == tool::Format::kJson) return add_json(page, use, path, kv);
    const PairText text = pair_text(path, kv, values_);
    if (format_ == tool::Format::kTable) {
      table_.add({page, use, text.key, text.value});
    } else {
      out_ << "page " << page << ", " << use << ": " << text.key << "  " << text.value << "\n";
    }
  }
  bool empty() const { return empty_; }
  void finish() {
    if (format_ == tool::Format::kTable) table_.finish();
  }

 private:
  void add_json(std::uint64_t page, const std::string& use, const std::vector<ByteView>& path,
                const bolt::KeyValue& kv) {
    std::string text;
    tool::JsonWriter json(text);
    json.begin_object().field("page", page).field("use", use).bytes("key", kv.key);
    if (kv.is_bucket) {
      json.field("isBucket", true);
    } else {
      tool::write_value(json, "value", kv.value, shown_values(kv, values_.values));
    }
    write_decoded(json, path, kv, values_);
    json.end_object();
    out_ << text << "\n";
  }

  const tool::Format format_;
  const display::ValueDisplay& values_;
  bool empty_ = true;
  std::ostream& out_;
  tool::TableStream table_{out_,
                           {{"PAGE", "page"}, {"USE", "use"}, {"KEY", "key"}, {"VALUE", "value"}},
                           tool::Format::kTable};
};

Result<int> scan(Session& session, const Image& image, const ScanWanted& wanted,
                 tool::Console& console) {
  TRUSS_ASSIGN(const auto shown, wanted.forms.open(session, console, wanted.redact));
  PrefixFilter filter(wanted.prefixes);
  std::uint64_t unreadable = 0;
  bool corrupt = false;  // Partly overwritten free pages are normal, so they do not set this.
  const Census census = census_of(session, console, image);
  Findings findings(session.output.format(), shown, console.out);
  for (std::uint64_t id = bolt::kFirstDataPage; id < image.file_pages();) {
    const auto leaf = read_loosely(image, id, false);
    if (!leaf) {
      const PageHeader header(image.page_bytes(id));
      if (header.id == id && header.flags == bolt::kLeafFlag) unreadable += header.count;
      ++id;
      continue;
    }
    unreadable += leaf->lost_elements;
    const bool known = id < census.pages.size();
    const bool reached = known && in_tree(census.pages[id]);
    // What nothing refers to is most often of etcd's keys; all else shows as it is.
    const std::vector<ByteView> path =
        reached ? census.buckets[census.owner[id]].path : std::vector<ByteView>{"key"};
    const std::string use = known ? use_name(census.pages[id]) : "past the last page";
    const std::uint64_t undecodable = filter.undecodable();
    for (const bolt::KeyValue& kv : leaf->pairs) {
      if (is_wanted(wanted, filter, kv)) findings.add(id, use, path, kv);
      for (const bolt::KeyValue& revision : inline_revisions(kv))
        if (is_wanted(wanted, filter, revision)) findings.add(id, use, {"key"}, revision);
    }
    if (reached && filter.undecodable() > undecodable) corrupt = true;
    id += reached ? leaf->pages : 1;
  }
  findings.finish();
  const std::string place = "boltctl: " + image.path() + ": ";
  if (census.faults > 0)
    console.err << place
                << "the output omits what corrupt pages held; first error: " << census.first_fault
                << "\n";
  if (census.faults == 0 && image.meta().root_checksum) {
    if (const auto faults = bolt::verify(image.view(), image.meta()); !faults.empty()) {
      console.err << "boltctl: " << faults.front().message
                  << "; the result may be wrong or incomplete\n";
      corrupt = true;
    }
  } else if (const auto hashed = verify_hash(session, console, image); !hashed) {
    console.err << "boltctl: " << hashed.error().message << "\n";
    corrupt = true;
  }
  if (const std::uint64_t omitted = unreadable + filter.undecodable())
    console.err << place << "the output omits elements of used or free pages that cannot be read: "
                << omitted << "\n";
  if (findings.empty())
    console.err << place
                << "no readable leaf page has a match; fragments of overwritten pages and the WAL "
                   "were not searched\n";
  return corrupt || census.faults > 0 ? tool::kFoundWrong : tool::kFine;
}

}  // namespace

void add_scan(tool::Command& root, Session& session) {
  auto wanted = std::make_shared<ScanWanted>();
  tool::Command& command = root.command(
      "scan", "print the keys and values of every leaf page, including unreachable pages");
  command
      .describe(
          "Reads the file page by page, without using the tree or the meta pages. It therefore "
          "finds keys in files that other commands cannot read, and old revisions in free pages "
          "that have not been overwritten yet. With -o json, prints one object per line.")
      .argument("FILE", "bolt file or data directory", &wanted->file, tool::Hint::kFile)
      .option("--from-rev", "REV", "show only changes made at this etcd revision or later",
              &wanted->from)
      .option("--prefix", "PREFIX",
              "show only changes to etcd keys that start with this prefix; may be repeated",
              &wanted->prefixes)
      .flag("--redact", tool::kRedactHelp, &wanted->redact)
      .example("Find out whether a deleted key is still in the file:",
               "boltctl scan db --prefix /registry/secrets/default/")
      .example("Show the last revisions of a database that makes etcd panic:",
               "boltctl scan db --from-rev 4700")
      .run([&session, wanted](tool::Console& console) {
        return with_image(
            session, console, wanted->file,
            [&](const Image& image) { return scan(session, image, *wanted, console); },
            {.pages_only = true});
      });
  wanted->forms.add_to(command);
}

}  // namespace truss::boltctl
