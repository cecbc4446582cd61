#include "session.h"
#include "truss/bolttool/space_usage.h"
#include "truss/bolttool/typed_names.h"
#include "truss/common/log_text.h"
#include "truss/tool/next.h"

// top: what fills the file. Every byte of it is in exactly one row, so the rows add up to its size.
namespace truss::boltctl {
namespace {

struct TopWanted : UsageOptions {
  std::string file;
  std::int64_t slot = -1;
};

tool::Table empty_table(bool revisions) {
  if (!revisions) return tool::Table({{"what", "name"}, {"bytes", "bytes"}, {"pairs", "pairs"}});
  return tool::Table({{"what", "name"},
                      {"bytes", "bytes"},
                      {"live", "liveBytes"},
                      {"history", "historyBytes"},
                      {"keys", "keys"},
                      {"revisions", "revisions"}});
}

std::string text_of(const std::vector<UsageRow>& rows, const Image& image, bool revisions,
                    tool::Format format) {
  tool::Table table = empty_table(revisions);
  std::uint64_t sum = 0;
  for (const UsageRow& row : rows) {
    const Weight& w = row.weight;
    sum += w.total();
    if (revisions) {
      table.add({row.name, w.total(), w.live, w.history, w.keys, w.revisions});
    } else {
      table.add({row.name, w.total(), w.keys});
    }
  }
  if (format == tool::Format::kJson) {
    std::string text;
    tool::JsonWriter json(text);
    json.begin_object().field("fileBytes", image.file_bytes()).field("sum", sum).key("rows");
    table.write_json(json);
    json.end_object();
    return text + "\n";
  }
  return table.render(format) + "file of " + std::to_string(image.file_bytes()) + " bytes, " +
         binary_size_text(image.file_bytes()) + "\n";
}

Result<std::string> top_of(Session& session, const Image& image, TopWanted wanted,
                           tool::Console& console) {
  const Census census = census_of(session, console, image);
  if (census.faults > 0) return fail(Code::kCorruption, census.first_fault);
  if (!is_db_of_etcd(image)) {
    if (wanted.by == "age" || wanted.by == "versions")
      return fail(Code::kInvalidArgument,
                  image.path() + " is not an etcd database, so it has no revisions to group by" +
                      tool::next_line(tool::typed_with({"--by", "bucket"})));
    wanted.by = "bucket";
  }
  TRUSS_ASSIGN(const auto rows, space_usage(image, census, wanted));
  return text_of(rows, image, wanted.by != "bucket", session.output.format());
}

/// A member that goes on committing may reuse pages of the state that is read: the best of a few
/// looks counts, one that it stood still for if there is any.
Result<int> run_top(Session& session, const TopWanted& wanted, tool::Console& console) {
  constexpr int kLooks = 8;
  std::string text;
  for (int look = 1; look <= kLooks; ++look) {
    TRUSS_ASSIGN(const Image image,
                 Image::open(session.files, wanted.file, {.slot = static_cast<int>(wanted.slot)}));
    if (image.live() && look == 1)
      console.err << "boltctl: " << image.path() << ": the file is being written" << image.holders()
                  << "\n";
    if (const std::string doubt = doubt_about_state(image); look == 1 && !doubt.empty())
      console.err << "boltctl: " << image.path() << ": " << doubt << "\n";
    if (look == 1) warn_of_newer_entries(session.files, console, image);
    auto seen = top_of(session, image, wanted, console);
    const bool still = !image.moved_on();
    if (still && !seen) return Unexpected(seen.error());
    if (seen) text = *std::move(seen);
    if (!still) continue;
    console.out << text;
    return tool::kFine;
  }
  if (text.empty()) {
    return Unexpected(moved_on(db_path(session.files, wanted.file)));
  }
  console.err << "boltctl: the file changed during every attempt to read it, so the figures may "
                 "mix old and new data\n";
  console.out << text;
  return tool::kFine;
}

}  // namespace

void add_top(tool::Command& root, Session& session) {
  auto wanted = std::make_shared<TopWanted>();
  tool::Command& command =
      root.command("top", "show what uses the space in a file: live data, history and free pages");
  command
      .describe(
          "Groups the file's bytes by etcd key prefix, by bucket, by age (ten equal ranges of "
          "revisions) or by versions (the keys with the most revisions in the file). Every byte is "
          "counted in exactly one row, so the rows add up to the file size. The `live` column is "
          "the data that would remain after compacting all history. A file that is not an etcd "
          "database is always grouped by bucket.")
      .argument("FILE", "bolt file or data directory", &wanted->file, tool::Hint::kFile)
      .choice("--by", "WHAT",
              "group the used space by key prefix, by bucket or by the age of the revisions; "
              "`versions` lists the keys that have the most revisions",
              &wanted->by, {"prefix", "bucket", "age", "versions"})
      .option("--depth", "N",
              "with --by prefix, group keys by their first N path segments; for example, 2 gives "
              "/registry/pods/",
              &wanted->depth)
      .option("--rows", "N",
              "maximum number of rows to show, or 0 for all; the remaining rows are summed in one "
              "extra row",
              &wanted->rows)
      .ignores("--depth", "without --by prefix", [wanted] { return wanted->by != "prefix"; })
      .ignores("--limit", "with --by age", [wanted] { return wanted->by == "age"; })
      .example("See which resource types use the most space in a Kubernetes database:",
               "boltctl top db --depth 2")
      .example("Find the most frequently written keys:", "boltctl top db --by versions --limit 10")
      .example("Inspect a running member:", "boltctl top /var/lib/etcd/default --by versions")
      .run([&session, wanted](tool::Console& console) {
        auto code = run_top(session, *wanted, console);
        return code ? *code : failed(session, console, code.error(), wanted->file);
      });
  add_state_option(command, &wanted->slot);
}

}  // namespace truss::boltctl
