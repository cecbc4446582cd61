#include "truss/bolttool/salvage.h"

#include <algorithm>

#include "salvager.h"
#include "truss/bolt/verify.h"
#include "truss/common/join.h"
#include "truss/tool/values.h"

namespace truss::bolttool {

Salvager::Salvager(const Image& image, bolt::Builder& builder, const SalvageOptions& options)
    : image_(image),
      builder_(builder),
      options_(options),
      pages_(image),
      subtrees_(pages_),
      top_(find_top_level(pages_, subtrees_, options.stale)),
      marks_(pages_, top_.source == TopLevel::Source::kOldEtcdRoot ? 0 : top_.root),
      orphans_(image, marks_.reached()),
      proofs_(pages_, marks_, orphans_),
      written_(image.file_pages()),
      corrupt_(image.file_pages()) {
  if (!image.meta().root_checksum) return;
  report_.has_checksums = true;
  for (const bolt::Corruption& found : bolt::verify(image.view(), image.meta()))
    corrupt_.insert({found.page, 1});
}

Result<SalvageReport> Salvager::run() {
  TRUSS_TRY(top_level());
  if (options_.stale) TRUSS_TRY(write_lost_found());
  for (const auto& page : orphans_.pages())
    report_.unused_orphans += page.used || written_.contains(page.leaf.id) ? 0U : 1U;
  return std::move(report_);
}

void Salvager::note(std::uint64_t page, std::string what) {
  if (in_lost_found_) return;  // links of old pages lead anywhere: that is no damage
  if (report_.notes.size() >= SalvageReport::kMaxNotes) {
    ++report_.notes_left_out;
    return;
  }
  report_.notes.push_back({page, shown(), std::move(what)});
}
std::string Salvager::shown() const {
  return join_words(names_, "/", [](ByteView name) { return tool::printable(name); });
}

Result<> Salvager::top_level() {
  for (const int slot : {image_.slot(), 1 - image_.slot()}) {
    const MetaPage& page = image_.metas()[static_cast<std::size_t>(slot)];
    if (!page.meta) {
      note(static_cast<std::uint64_t>(slot), "meta page: " + page.fault);
    } else if (top_.guessed() || page.meta->root != top_.root) {
      note(page.meta->root,
           "the root page that meta page " + std::to_string(slot) + " refers to is unreadable");
    } else {
      break;
    }
  }
  report_.end_unknown = top_.source != TopLevel::Source::kNewest;
  report_.homeless = top_.guessed();
  buckets_lost_ = top_.source != TopLevel::Source::kNewest && !top_.etcd;
  if (top_.root != 0) TRUSS_TRY(tree(top_.root, {{}, {}, 0, LeafKind::kBuckets}));
  // A sound top level without buckets is no loss. That of the state before may be a new file's.
  if (report_.buckets > 0 || report_.whole()) return {};
  report_.homeless = buckets_lost_ = true;
  ++report_.open_gaps;
  return options_.stale ? rootless_revisions() : Result<>();
}

Result<> Salvager::tree(std::uint64_t id, const Place& place) {
  if (is_misplaced(id, place)) {
    note(id,
         "the page may not belong at this position in the tree, so salvage treated it as an "
         "unreferenced page");
    return gap(id, place);
  }
  bolt::PageRef page;
  if (place.depth > bolt::kMaxWalkDepth || !pages_.load_valid(id, place.bounds, page)) {
    return damaged(id, place);
  }

  if (!written_.insert({id, pages_.pages_of(page)})) {
    note(id, "the page is referenced more than once; this reference was skipped");
    return gap(id, place);
  }
  if (page.leaf && options_.stale && !in_lost_found_ && top_.source == TopLevel::Source::kNewest &&
      orphans_.listed_free(id) && orphans_.misses(place.bounds, place.kind)) {
    note(id,
         "the page is referenced but also listed as free, so salvage treated its contents as "
         "outdated");
    return gap(id, place);
  }
  ++report_.sound_pages;
  if (options_.progress) options_.progress(report_.sound_pages);
  if (page.leaf) return leaf(page);
  if (corrupt_.contains(id)) {
    report_.doubtful_pages = true;
    note(id, "checksum mismatch: the pages below this branch page may be outdated");
  }
  for (std::uint32_t i = 0; i < page.count; ++i) {
    Place child{bounds_below(page, i, place.bounds), pages_.around(page, i, place.bounds),
                place.depth + 1, place.kind};
    page.key(i, child.first);
    TRUSS_TRY(tree(page.child(i), child));
  }
  return {};
}

Result<> Salvager::leaf(const bolt::PageRef& page) {
  const bool suspect = corrupt_.contains(page.id()) || !page.matches(std::nullopt);
  const std::uint64_t lost_before = report_.lost_elements;
  if (suspect) {
    ++report_.mended_pages;
    note(page.id(), "checksum mismatch: salvage kept only the records with a correct checksum");
  }
  for (std::uint32_t i = 0; i < page.count; ++i) {
    bolt::KeyValue kv;
    if (!page.pair(i, kv)) continue;
    // The pages of a bucket are judged by their own checksums.
    if (suspect && root_of(kv) == 0 && !page.record_matches(i, kv)) {
      ++report_.lost_elements;
      begin_loss({});  // The key may be the corrupt part.
      note(page.id(),
           "key " + truss::quoted(kv.key.substr(0, 64)) + " may be corrupt and was skipped");
      continue;
    }
    TRUSS_TRY(element(kv, page.id()));
  }
  // No record explains the mismatch, so the whole page may be an older one.
  report_.doubtful_pages |= suspect && report_.lost_elements == lost_before;
  return {};
}

Result<> Salvager::element(const bolt::KeyValue& kv, std::uint64_t page) {
  const bool top = names_.empty();
  if (top ? top_names_.contains(kv.key) : kv.key <= last_.back()) {
    note(page, "key " + truss::quoted(kv.key.substr(0, 64)) + " is out of order and was skipped");
    begin_loss({});
    return {};
  }
  if (kv.is_bucket) return bucket(kv, page);
  if (top) {
    note(page,
         "pair " + truss::quoted(kv.key.substr(0, 64)) + " is outside any bucket and was skipped");
    return {};
  }
  end_loss(kv.key);
  last_.back() = kv.key;
  ++report_.pairs;
  return builder_.put(kv.key, kv.value);
}

Result<> Salvager::enter(ByteView name, std::uint64_t sequence) {
  TRUSS_TRY(builder_.begin_bucket(name, sequence));
  end_loss({});
  if (names_.empty()) {
    top_names_.insert(name);
    if (report_.homeless && !in_lost_found_) report_.guessed.emplace_back(name);
  } else {
    last_.back() = name;
  }
  names_.push_back(name);
  last_.emplace_back();
  ++report_.buckets;
  return {};
}

Result<> Salvager::leave() {
  end_loss({});
  last_.pop_back();
  names_.pop_back();
  return builder_.end_bucket();
}

Result<> Salvager::bucket(const bolt::KeyValue& kv, std::uint64_t page) {
  if (kv.value.size() < bolt::kBucketHeaderBytes || names_.size() >= bolt::kMaxNesting) {
    note(page, "bucket " + truss::quoted(kv.key.substr(0, 64)) +
                   " has an invalid header and was skipped");
    return {};
  }
  TRUSS_TRY(enter(kv.key, load_le<std::uint64_t>(kv.value.data() + 8)));
  TRUSS_TRY(contents(kv, page));
  if (top_.guessed() && expected_kind() == LeafKind::kRevisions) TRUSS_TRY(later_revisions());
  return leave();
}

Result<> Salvager::contents(const bolt::KeyValue& kv, std::uint64_t page) {
  const std::uint64_t root = root_of(kv);
  const Place place{{}, {}, 0, expected_kind()};
  if (root == 0) return inside(kv, page);
  // The pages that an old element leads to may be another bucket's by now.
  if (in_lost_found_) return subtrees_.below(root).intact ? tree(root, place) : Result<>();
  const bool old = top_.source == TopLevel::Source::kOldEtcdRoot;
  return old && !(proves_bucket(place.kind) && subtrees_.below(root).intact) ? gap(root, place)
                                                                             : tree(root, place);
}

LeafKind Salvager::expected_kind() const {
  if (names_.size() != 1) return LeafKind::kOther;
  if (names_[0] == "key") return LeafKind::kRevisions;
  return names_[0] == "lease" && top_.etcd ? LeafKind::kLeases : LeafKind::kOther;
}

Result<> Salvager::inside(const bolt::KeyValue& kv, std::uint64_t page) {
  bolt::PageRef inlined;
  if (!bolt::View::load_inline(kv.value, inlined)) {
    note(page, "an inline bucket is unreadable");
    ++report_.open_gaps;
    begin_loss({});
    return {};
  }
  for (std::uint32_t i = 0; i < inlined.count; ++i) {
    bolt::KeyValue pair;
    if (!inlined.pair(i, pair) || pair.key.empty() || pair.key.size() > bolt::kMaxKeyBytes) {
      ++report_.lost_elements;
      begin_loss({});
      note(page, "element " + std::to_string(i) + " of an inline bucket is unreadable");
      continue;
    }
    TRUSS_TRY(element(pair, page));
  }
  return {};
}

/// A page of the tree that is not sound: its pairs one by one if it is a leaf, a gap otherwise.
Result<> Salvager::damaged(std::uint64_t id, const Place& place) {
  bolt::PageRef branch;
  if (pages_.as_branch(id, branch)) return damaged_branch(id, branch, place);
  auto loose = read_loosely(image_, id, true);
  if (loose) {
    loose->lacks_first |= !in_bounds(loose->first(), place.outer);
    loose->lacks_last |= !in_bounds(loose->last(), place.outer);
    std::erase_if(loose->pairs, [&](const auto& kv) { return !in_bounds(kv.key, place.outer); });
  }
  if (!loose || loose->pairs.empty() || !written_.insert({id, 1})) {
    note(id, pages_.view().explain(id).message);
    return gap(id, place);
  }
  ++report_.mended_pages;
  report_.doubtful_pages = true;
  report_.lost_elements += loose->lost_elements;
  note(id, "corrupt leaf page:" + (loose->repair.empty() ? " invalid elements;" : loose->repair) +
               " " + std::to_string(loose->pairs.size()) + " pairs read, " +
               std::to_string(loose->lost_elements) + " lost");
  note_end(place);
  if (loose->lacks_first) begin_loss(place.first);
  const char* next = loose->first().data();  // The data of adjacent elements is adjacent too.
  for (const bolt::KeyValue& kv : loose->pairs) {
    if (kv.key.data() != next) begin_loss({});
    next = kv.value.data() + kv.value.size();
    TRUSS_TRY(element(kv, id));
  }
  if (loose->lacks_last) begin_loss({});
  return {};
}

/// Keys can't be relied on: each child is asked with the bounds of the whole branch, in order of
/// its first key.
Result<> Salvager::damaged_branch(std::uint64_t id, const bolt::PageRef& branch,
                                  const Place& place) {
  if (place.depth > bolt::kMaxWalkDepth || !written_.insert({id, 1})) {
    note(id, "the branch page is referenced more than once; this reference was skipped");
    return gap(id, place);
  }
  ++report_.mended_pages;
  report_.doubtful_pages = true;
  note(id,
       "corrupt branch page: salvage used the keys in its child pages to determine where those "
       "pages belong");
  for (std::uint32_t i = 0; i < branch.count; ++i) {
    TRUSS_TRY(tree(branch.child(i), {place.outer, pages_.around(branch, i, place.outer),
                                     place.depth + 1, place.kind}));
  }
  return {};
}

namespace {

/// With one meta page lost, what was read may be the state before the last transaction.
void note_lost_meta(const Image& image, SalvageReport& report) {
  const auto other = static_cast<std::size_t>(1 - image.slot());
  const auto named = [&](const SalvageReport::Note& note) { return note.page == other; };
  if (image.metas()[other].meta || std::ranges::any_of(report.notes, named)) return;
  report.end_unknown = true;
  report.notes.push_back({other, "",
                          "meta page: " + image.metas()[other].fault +
                              "; boltctl read the database as of transaction " +
                              std::to_string(image.meta().txid) + ", which may not be the latest"});
}

}  // namespace

Result<SalvageReport> salvage(const Image& image, File& file, const std::string& path,
                              const SalvageOptions& options) {
  bolt::Builder builder(file, path,
                        {.page_size = static_cast<std::uint32_t>(image.page_size()),
                         .sequence = image.meta().sequence,
                         .sort_top_level = true});
  TRUSS_ASSIGN(SalvageReport report, Salvager(image, builder, options).run());
  if (report.buckets == 0 && !report.whole()) {
    return fail(Code::kCorruption, "bolt " + image.path() +
                                       ": no data could be recovered from the file's " +
                                       std::to_string(image.file_pages()) + " pages");
  }
  note_lost_meta(image, report);
  TRUSS_TRY(builder.finish());
  return report;
}

}  // namespace truss::bolttool
