#include "session.h"
#include "truss/bolttool/summary.h"
#include "truss/common/join.h"
#include "truss/schema/readable.h"

namespace truss::boltctl {
namespace {

struct InfoWanted {
  std::string file;
  std::int64_t slot = -1;
};

tool::Cell freelist_cell(std::uint64_t id) {
  if (id == bolt::kNoFreelist) return tool::shown_as(std::nullopt, "not stored");
  return tool::shown_as(id, "page " + std::to_string(id));
}

std::string meta_text(const MetaPage& page) {
  if (!page.meta) return "corrupt: " + page.fault;
  const bolt::Meta& m = *page.meta;
  return "transaction " + std::to_string(m.txid) + ", root " + std::to_string(m.root) + ", " +
         std::to_string(m.high_water) + " pages" +
         (m.freelist == bolt::kNoFreelist ? "" : ", freelist " + std::to_string(m.freelist));
}

tool::Record meta_record(const MetaPage& page) {
  tool::Record record;
  record.also("valid", page.meta.has_value());
  if (!page.meta) return record.also("fault", page.fault);
  return record.also("txid", page.meta->txid)
      .also("root", page.meta->root)
      .also("sequence", page.meta->sequence)
      .also("freelist", freelist_cell(page.meta->freelist))
      .also("highWater", page.meta->high_water);
}

tool::Record etcd_record(const EtcdSummary& s) {
  const auto stored = [](bool is_stored, const tool::Cell& cell) {
    return is_stored ? cell : tool::shown_as(cell, "not stored");
  };
  const auto ids = [](const auto& all) { return tool::shown_as(all, join_words(all, ",")); };
  tool::Record record;
  record.add("revision", "revision", s.revision ? tool::Cell(*s.revision) : std::nullopt);
  if (s.finished_compact) record.add("compacted at", "compactRevision", *s.finished_compact);
  if (s.scheduled_compact) {
    record.add(s.scheduled_compact == s.finished_compact ? "" : "compaction in progress to",
               "scheduledCompactRevision", *s.scheduled_compact);
  }
  record.add("consistent index", "consistentIndex",
             stored(s.consistent_index.has_value(), s.consistent_index.value_or(0)));
  if (s.term) record.add("term", "term", *s.term);
  record.add("cluster version", "clusterVersion",
             stored(!s.cluster_version.empty(), s.cluster_version));
  if (!s.storage_version.empty())
    record.add("storage version", "storageVersion", s.storage_version);
  return record.add("members", "members", ids(s.members))
      .also("memberIds", s.members)
      .add("removed members", "removedMembers", ids(s.removed_members));
}

tool::Record report_of(const Image& image, const std::optional<EtcdSummary>& summary) {
  tool::Record record;
  record.add("file", "file", image.path())
      .add("file bytes", "fileBytes", image.file_bytes())
      .add("page size", "pageSize", image.page_size())
      .add("pages", "highWater", image.meta().high_water)
      .show("meta page 0", meta_text(image.metas()[0]))
      .show("meta page 1", meta_text(image.metas()[1]))
      .add("state read", "metaPage",
           tool::shown_as(image.slot(), "meta page " + std::to_string(image.slot())))
      .also("metas", tool::each(image.metas(), meta_record))
      .also("txid", image.meta().txid)
      .add("root page", "root", image.meta().root)
      .add("freelist", "freelist", freelist_cell(image.meta().freelist))
      .show("transaction", image.meta().txid);
  if (!summary) return record;
  const tool::Record etcd = etcd_record(*summary);
  return record.also("etcd", etcd).show(etcd);
}

}  // namespace

void add_info(tool::Command& root, Session& session) {
  auto wanted = std::make_shared<InfoWanted>();
  tool::Command& command = root.command(
      "info", "show the page size, both meta pages, and etcd's revision, index and members");
  command.argument("FILE", "bolt file or data directory", &wanted->file, tool::Hint::kFile)
      .example("Show the revision and consistent index of a stopped member:",
               "boltctl info /var/lib/etcd/default")
      .run([&session, wanted](tool::Console& console) {
        return with_image(session, console, wanted->file,
                          [&](const Image& image) -> Result<int> {
                            TRUSS_ASSIGN(const auto summary, read_summary(image));
                            if (summary && !summary->revision)
                              console.err
                                  << "boltctl: the revision is unknown: "
                                  << schema::with_revisions(summary->revision.error().message)
                                  << "\n";
                            console.out << report_of(image, summary).render(session.format());
                            return tool::kFine;
                          },
                          {.slot = static_cast<int>(wanted->slot)});
      });
  add_state_option(command, &wanted->slot);
}

}  // namespace truss::boltctl
