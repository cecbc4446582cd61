// Finds the keys that `snapctl undelete` restores. The source is the history of a running member, a
// database file or an archive. open() works in these steps:
// 1. check_arguments() validates the selection, and connect() opens the source and the cluster.
// 2. add_namespace() finds the state of each Kubernetes namespace before its deletion.
// 3. add_requested_keys() adds the keys that are selected by name or prefix.
// Steps 2 and 3 append to `parts_`, which source() merges into one sequence of keys.
//
// `to_` is the cluster that receives the keys. If the source is a running member, `history_` points
// to it: to `to_`, or to `other_` with --from. Otherwise, `files_` holds the database file, or the
// databases that were built from the archive (`archived_`).

#include "undelete_source.h"

#include <algorithm>
#include <ostream>

#include "replayed_source.h"
#include "truss/archive/history.h"
#include "truss/common/join.h"
#include "truss/snaptool/deletion_list.h"
#include "truss/snaptool/records.h"
#include "truss/tool/next.h"

namespace truss::snapctl {

Result<> SelectedKeys::open() {
  prepare_sources(session_, args_.place, {args_.source}, console_);
  TRUSS_TRY(check_arguments());
  TRUSS_TRY(connect());
  for (const std::string& name : args_.namespaces) TRUSS_TRY(add_namespace(name));
  return requested_ ? add_requested_keys() : Result<>();
}

Result<> SelectedKeys::check_arguments() {
  ranges_ = args_.range.ranges();
  if (ranges_.empty() && args_.namespaces.empty())
    return fail(Code::kInvalidArgument,
                "KEY, --namespace, --prefix or --only is required to select the keys");
  // The other commands take their source as an argument, so a user may pass one here by mistake.
  for (const std::string& word : args_.range.arguments) {
    if (snaptool::names_endpoint(word) || exists(session_.files, word))
      return fail(Code::kInvalidArgument,
                  tool::printable(word) +
                      " looks like an endpoint or a file; give a cluster to --endpoints, "
                      "a backup to --from, and a key of that name to --only");
  }
  if (!ranges_.empty()) requested_ = snaptool::KeySet::of(ranges_);
  named_.insert(args_.range.keys.begin(), args_.range.keys.end());
  named_.insert(args_.range.arguments.begin(), args_.range.arguments.end());
  // An unset shell variable must not select another source.
  if (args_.source.empty() && tool::was_given("--from"))
    return fail(Code::kInvalidArgument, "--from is empty; omit it to use the cluster's history");
  if (args_.source.empty() && !args_.at.empty())
    return fail(Code::kInvalidArgument,
                "--at requires --from ARCHIVE, because a cluster's history has no times");
  return args_.deleted_at ? check_deleted_at() : Result<>();
}

Result<> SelectedKeys::check_deleted_at() const {
  if (args_.revision != 0 || !args_.at.empty() || !requested_)
    return fail(
        Code::kInvalidArgument,
        "--deleted-at requires KEY, --only or --prefix, and cannot be combined with --rev or --at");
  if (args_.source.empty() || names_member(session_, {args_.source})) return {};
  return fail(Code::kInvalidArgument,
              "--deleted-at searches a running cluster's history; to read the state before that "
              "deletion from a backup, use --rev " +
                  std::to_string(args_.deleted_at->first - 1));
}

Result<> SelectedKeys::connect() {
  const Source source{args_.source, args_.at, args_.revision};
  const bool is_file = !source.name.empty() && !names_member(session_, source);
  archived_ = is_file && archive::names_archive(session_.files, source.name);
  if (is_file && !archived_) {
    TRUSS_ASSIGN(auto file, open_source(session_, args_.place, source, console_));
    files_.push_back(std::move(file));
    if (!session_.damage.empty()) TRUSS_TRY(check_last_commit());
  }
  const snaptool::KeySet readable =
      requested_ ? *requested_ : snaptool::NamespaceSearch(args_.namespaces.front()).scope();
  TRUSS_ASSIGN(to_, connect_to_write(session_, readable, console_));
  if (source.name.empty()) history_ = &to_;
  if (source.name.empty() || is_file) return {};
  TRUSS_ASSIGN(other_, connect_to_read(session_, source.name, readable, console_));
  history_ = &*other_;
  return {};
}

Result<> SelectedKeys::check_last_commit() {
  ReplayedSource source(session_, args_.source, console_);
  TRUSS_TRY(source.plan(args_.place.wal_dir));
  return source.check_last_commit();
}

// A search of an incomplete history could choose the wrong state.
Result<> SelectedKeys::search_archive(const snaptool::KeySet& keys,
                                      const archive::KeyChangeSink& sink) {
  TRUSS_ASSIGN(const archive::Archive from, args_.place.open(session_, args_.source, console_));
  for (const archive::Problem& problem : from.catalog.problems) {
    if (args_.place.timeline == 0 || problem.id.timeline == args_.place.timeline)
      return fail(problem.code,
                  problem.what +
                      "; the history cannot be searched, so select the state with --at or --rev");
  }
  return archive::history(from, {keys, std::nullopt, args_.place.timeline}, sink);
}

// Returns a reader for the source. For an archive, it builds the database at `revision`, unless the
// user has chosen one state and that is already built.
Result<snaptool::KeyReader> SelectedKeys::reader_at(std::int64_t revision, std::uint64_t timeline) {
  if (history_ != nullptr) return snaptool::key_reader(history_->reader());
  const bool chosen_by_user = args_.revision != 0 || !args_.at.empty();
  if (archived_ && (files_.empty() || !chosen_by_user)) {
    ArchiveOptions place = args_.place;
    if (timeline != 0) place.timeline = timeline;
    TRUSS_ASSIGN(auto file, place.open_db(session_, args_.source, args_.at, revision, console_));
    files_.push_back(std::move(file));
  }
  return snaptool::key_reader(files_.back());
}

std::string SelectedKeys::older_sources() const {
  return "for earlier deletions, use --from with a backup, or look for single values in a member's "
         "WAL with `walctl history`";
}

Result<> SelectedKeys::add_deleted_keys() {
  snaptool::DeletionFilter filter{args_.deleted_at.value_or(snaptool::RevisionRange())};
  // A key that the user has named leaves no doubt, so its latest deletion is undone.
  if (!args_.deleted_at) filter.is_listed = [this](ByteView key) { return !is_named(key); };
  TRUSS_ASSIGN(deletions_, snaptool::find_deletions(history_->reader(), *requested_, filter));
  compacted_ = deletions_.compacted;
  if (args_.deleted_at && args_.deleted_at->first <= compacted_)
    return missing("cannot undo the deletions at revision " +
                   snaptool::revision_range_text(*args_.deleted_at));
  if (!args_.deleted_at && compacted_ > 0)
    console_.err << "snapctl: searched the history after the compaction at revision " << compacted_
                 << "; " << older_sources() << "\n";
  TRUSS_ASSIGN(deletions_.listed, snaptool::join_namespace_deletions(history_->reader(),
                                                                     std::move(deletions_.listed)));
  parts_.emplace_back([this] { return snaptool::keys_before(history_->reader(), deletions_); });
  return {};
}

// An archive follows its cluster, so its newest state may already lack the keys to restore. For a
// named key, check_all_matched() notices that.
Result<> SelectedKeys::check_archive_has_no_deletion() {
  std::int64_t latest = 0;
  TRUSS_TRY(search_archive(*requested_, [&](const archive::KeyChange& change) {
    if (change.deleted && !is_named(change.kv.key)) latest = change.revision;
    return Result<>();
  }));
  if (latest == 0) return {};
  return fail(Code::kFailedPrecondition,
              args_.source +
                  " has recorded deletions of the selected keys, the latest at revision " +
                  std::to_string(latest) +
                  "; choose an earlier state with --at or --rev, or the newest one with --rev 0");
}

Result<> SelectedKeys::check_all_matched() {
  const std::vector<std::string> messages = unmatched_.messages();
  if (messages.empty()) return {};
  lacks_keys_ = true;
  const bool among_deleted = history_ != nullptr && args_.revision == 0;
  return fail(Code::kNotFound,
              join_words(messages, ", and ") +
                  (among_deleted ? " among the deleted keys" : " in the source") +
                  "; nothing was written, so correct or remove each such selector");
}

Result<> SelectedKeys::add_requested_keys() {
  if (history_ != nullptr && args_.revision == 0) return add_deleted_keys();
  if (archived_ && !args_.range.prefixes.empty() && args_.at.empty() && !tool::was_given("--rev"))
    TRUSS_TRY(check_archive_has_no_deletion());
  TRUSS_ASSIGN(const snaptool::KeyReader reader, reader_at(args_.revision, 0));
  parts_.emplace_back(
      [this, reader] { return reader(*requested_, args_.revision, snaptool::Fields::kAll); });
  return {};
}

Result<> SelectedKeys::search_history(snaptool::NamespaceSearch& search) {
  if (history_ != nullptr) {
    TRUSS_ASSIGN(compacted_, snaptool::search_member(history_->reader(), search));
    return {};
  }
  const auto add = [&](const archive::KeyChange& change) {
    schema::KeyValueView kv = change.kv;
    kv.mod_revision = change.revision;
    search.add(kv, change.deleted, change.timeline);
    return Result<>();
  };
  if (archived_) return search_archive(search.scope(), add);
  TRUSS_ASSIGN(const snaptool::Revisions revisions, snaptool::read_revisions(files_.back().tx()));
  compacted_ = revisions.compact;
  return archive::history(files_.back(), search.scope(), add);
}

// Returns the error for a state that the source lacks, with advice if a compaction may be the
// cause.
Unexpected SelectedKeys::missing(const std::string& what) {
  lacks_keys_ = true;
  std::string message = (args_.source.empty() ? to_.endpoint.address : args_.source) + ": " + what;
  if (compacted_ > 0)
    message += "; the history up to revision " + std::to_string(compacted_) + " was compacted; " +
               (history_ != nullptr ? older_sources() : "use an older backup");
  return fail(Code::kNotFound, message);
}

Result<snaptool::NamespaceState> SelectedKeys::find_namespace(const std::string& name) {
  snaptool::NamespaceSearch search(name);
  Result<snaptool::NamespaceState> state;
  if (args_.revision != 0 || !args_.at.empty()) {
    TRUSS_ASSIGN(const snaptool::KeyReader reader, reader_at(args_.revision, 0));
    TRUSS_TRY(snaptool::search_revision(reader, args_.revision, search));
    state = search.key().transform([&](const std::string& key) {
      return snaptool::NamespaceState{key, args_.revision};
    });
  } else {
    TRUSS_TRY(search_history(search));
    state = search.before_deletion();
    // A running member's history is as new as the cluster. So is an archive, if the cluster still
    // has the namespace. Their newest state has nothing to restore, so the state before the
    // deletion is used. Any other source provides the newest state in which the namespace is
    // intact.
    bool follows_cluster = history_ != nullptr;
    if (archived_ && state) {
      TRUSS_ASSIGN(const auto present, to_.client->get(state->key));
      follows_cluster = present.has_value();
    }
    if (!follows_cluster) state = search.last_intact();
  }
  if (!state && state.error().code == Code::kNotFound) return missing(state.error().message);
  return state;
}

Result<> SelectedKeys::check_not_terminating(const snaptool::KeyReader& reader,
                                             const snaptool::NamespaceState& state) {
  TRUSS_ASSIGN(const bool terminating,
               snaptool::is_terminating(snaptool::key_reader(to_.reader()), reader, state));
  if (!terminating) return {};
  const std::string message =
      tool::printable(state.key) +
      " is still terminating, and Kubernetes would delete the restored objects "
      "again; run this command when the namespace is gone";
  if (history_ != &to_) return fail(Code::kFailedPrecondition, message);
  return fail(
      Code::kFailedPrecondition,
      message +
          ". A compaction may discard the history by then, so save a snapshot now, for --from",
      tool::suggest(tool::with_connection(
          {"snapctl", "save", "terminating.db", "--endpoints", to_.endpoint.address})));
}

Result<> SelectedKeys::add_namespace(const std::string& name) {
  auto found = find_namespace(name);
  if (!found) return Unexpected(with_advice(found.error()));
  snaptool::NamespaceState state = *std::move(found);
  if (state.revision != 0 && state.revision < compacted_)
    return missing("namespace " + truss::quoted(name) +
                   " was already marked for deletion at the last compaction");
  TRUSS_ASSIGN(const snaptool::KeyReader reader, reader_at(state.revision, state.timeline));
  TRUSS_TRY(check_not_terminating(reader, state));
  // Reading the namespace's own key resolves revision 0, which means the newest, to a number.
  TRUSS_ASSIGN(const auto own, reader(snaptool::single_key(state.key), state.revision,
                                      snaptool::Fields::kNoValues));
  state.revision = own->revision();
  TRUSS_ASSIGN(const snaptool::KeySet keys, snaptool::namespace_keys(reader, state));
  for (const std::string& note : state.notes) console_.err << "snapctl: " << note << "\n";
  ranges_.insert(ranges_.end(), keys.ranges().begin(), keys.ranges().end());
  parts_.emplace_back([reader, keys, state]() -> Result<std::unique_ptr<snaptool::KeySource>> {
    TRUSS_ASSIGN(auto all, reader(keys, state.revision, snaptool::Fields::kAll));
    return snaptool::filtered_keys(std::move(all), [state](const schema::KeyValueView& kv) {
      return snaptool::is_in_namespace(state, kv);
    });
  });
  namespaces_.push_back(std::move(state));
  return {};
}

Result<bool> SelectedKeys::source_has_cluster_ids() {
  TRUSS_ASSIGN(const client::Header own, snaptool::current_header(to_.reader(), range()));
  if (!other_) return snaptool::has_member(files_.back(), own.member_id);
  TRUSS_ASSIGN(const client::Header source, snaptool::current_header(other_->reader(), range()));
  return source.cluster_id == own.cluster_id;
}

// A lease that the cluster lacks has ended if the source lacks it too, or the cluster once had it.
Result<bool> SelectedKeys::lease_has_ended(const schema::KeyValueView& kv) {
  // The Events of a namespace are left out in either case.
  if (history_ == &to_ || !is_requested(kv.key)) return true;
  TRUSS_ASSIGN(const bool in_source, other_ ? snaptool::has_lease(*other_->client, kv.lease)
                                            : snaptool::has_lease(files_.back(), kv.lease));
  if (!in_source) return true;
  if (!lease_origin_) {
    TRUSS_ASSIGN(const bool same_ids, source_has_cluster_ids());
    lease_origin_.emplace(
        cluster(),
        other_ ? snaptool::key_reader(other_->reader()) : snaptool::key_reader(files_.back()),
        range(), same_ids);
  }
  return lease_origin_->cluster_had(kv);
}

snaptool::UndeleteSource SelectedKeys::source() {
  const auto open_all = [this]() -> Result<std::unique_ptr<snaptool::KeySource>> {
    std::unique_ptr<snaptool::KeySource> all;
    for (const auto& part : parts_) {
      TRUSS_ASSIGN(auto keys, part());
      all = all ? snaptool::merged_keys(std::move(all), std::move(keys)) : std::move(keys);
    }
    return snaptool::filtered_keys(std::move(all), [this](const schema::KeyValueView& kv) {
      unmatched_.see(kv.key);
      return true;
    });
  };
  const auto unchanged = [this]() -> Result<> {
    for (const snaptool::DbFile& file : files_) TRUSS_TRY(check_unchanged(session_, file));
    return {};
  };
  return {open_all, unchanged, [this] { return check_all_matched(); },
          [this](const schema::KeyValueView& kv) { return lease_has_ended(kv); }};
}

Error SelectedKeys::with_advice(const Error& error) const {
  if (archived_ || files_.empty() || error.code != Code::kCorruption) return error;
  return about_file(session_.files, error, files_.back().path());
}

}  // namespace truss::snapctl
