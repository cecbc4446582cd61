#pragma once

#include <list>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sources.h"
#include "truss/archive/history.h"
#include "truss/snaptool/deletions.h"
#include "truss/snaptool/lease_origin.h"
#include "truss/snaptool/namespaces.h"
#include "truss/snaptool/undelete.h"

namespace truss::snapctl {

/// The options of `undelete` that say which keys to restore, and from where.
struct UndeleteSelection {
  RangeOptions range;
  std::vector<std::string> namespaces;
  std::string source;  ///< empty: the history of the cluster that receives the keys
  std::int64_t revision = 0;
  std::string at;
  std::optional<snaptool::RevisionRange> deleted_at;
  ArchiveOptions place;
};

/// Opens the source and the cluster, and finds the state of each selected key.
class SelectedKeys {
 public:
  /// Borrows all arguments.
  SelectedKeys(Session& session, const UndeleteSelection& selection, tool::Console& console)
      : session_(session), args_(selection), console_(console), unmatched_(selection.range) {}

  /// Opens the source and finds the keys. Except for lacks_keys(), the functions below may be
  /// called only after it has succeeded.
  Result<> open();
  /// Returns whether the last error says that the source lacks a selected key or namespace.
  bool lacks_keys() const { return lacks_keys_; }

  client::Client& cluster() const { return *to_.client; }
  snaptool::KeySet range() const { return snaptool::KeySet::of(ranges_); }
  /// Returns whether KEY, --only or --prefix selects the key.
  bool is_requested(ByteView key) const { return requested_ && requested_->contains(key); }
  /// Returns whether KEY or --only is exactly this key.
  bool is_named(ByteView key) const { return named_.contains(key); }
  /// Returns the deletions that --prefix finds in a cluster's history, unless the user has chosen
  /// some. If there are several, the user must choose.
  const std::vector<snaptool::Deletion>& deletions() const { return deletions_.listed; }
  /// Returns whether source() has all requested keys of one revision, and not only the deleted
  /// ones.
  bool has_all_requested_keys() const {
    return requested_ && (history_ == nullptr || args_.revision != 0);
  }
  const std::vector<snaptool::NamespaceState>& namespaces() const { return namespaces_; }
  /// The result borrows this object.
  snaptool::UndeleteSource source();
  /// Adds what to do if `error` says that the source is corrupt.
  Error with_advice(const Error& error) const;

 private:
  Result<> check_arguments();
  Result<> connect();
  Result<> check_last_commit();
  Result<> search_archive(const snaptool::KeySet& keys, const archive::KeyChangeSink& sink);
  Result<snaptool::KeyReader> reader_at(std::int64_t revision, std::uint64_t timeline);
  Result<> check_deleted_at() const;
  Result<> add_requested_keys();
  Result<> add_deleted_keys();
  Result<> check_archive_has_no_deletion();
  Result<> check_all_matched();
  Result<> add_namespace(const std::string& name);
  Result<> search_history(snaptool::NamespaceSearch& search);
  Result<snaptool::NamespaceState> find_namespace(const std::string& name);
  Result<> check_not_terminating(const snaptool::KeyReader& reader,
                                 const snaptool::NamespaceState& state);
  Result<bool> source_has_cluster_ids();
  Result<bool> lease_has_ended(const schema::KeyValueView& kv);
  Unexpected missing(const std::string& what);
  std::string older_sources() const;

  Session& session_;
  const UndeleteSelection& args_;
  tool::Console& console_;
  UnmatchedSelectors unmatched_;
  Member to_;                          ///< the cluster that receives the keys
  std::optional<Member> other_;        ///< the source, if it is a member given with --from
  const Member* history_ = nullptr;    ///< the source, if it is a running member
  bool archived_ = false;              ///< the source is an archive
  std::list<snaptool::DbFile> files_;  ///< one, or one for each selected state of an archive
  std::int64_t compacted_ = 0;         ///< the source's last compaction; 0 if unknown or none
  bool lacks_keys_ = false;
  std::optional<snaptool::KeySet> requested_;  ///< the keys that KEY, --only and --prefix select
  std::set<std::string, std::less<>> named_;   ///< the values of KEY and --only
  snaptool::Deletions deletions_;
  std::optional<snaptool::LeaseOrigin> lease_origin_;  ///< created when it is first needed
  std::vector<snaptool::KeyRange> ranges_;
  std::vector<snaptool::NamespaceState> namespaces_;
  /// Each function opens one part of the selection: a namespace, or the requested keys.
  std::vector<std::function<Result<std::unique_ptr<snaptool::KeySource>>()>> parts_;
};

}  // namespace truss::snapctl
