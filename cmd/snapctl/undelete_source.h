#pragma once

#include <list>
#include <optional>
#include <string>
#include <vector>

#include "sources.h"
#include "truss/snaptool/deletions.h"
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
  ArchiveOptions place;
};

/// Opens the source and the cluster, and finds the state of each selected key.
class SelectedKeys {
 public:
  /// Borrows all arguments.
  SelectedKeys(Session& session, const UndeleteSelection& selection, tool::Console& console)
      : session_(session), args_(selection), console_(console), unmatched_(selection.range) {}

  /// Opens the source and finds the keys. Except for lacks_namespace(), the functions below may be
  /// called only after it has succeeded.
  Result<> open();
  /// Returns whether open() failed because the source has no state of a selected namespace.
  bool lacks_namespace() const { return lacks_namespace_; }

  client::Client& cluster() const { return *to_.client; }
  snaptool::KeySet range() const { return snaptool::KeySet::of(ranges_); }
  /// Returns whether KEY, --only or --prefix selects the key.
  bool is_named(ByteView key) const { return named_ && named_->contains(key); }
  /// Returns whether source() has all named keys of one revision, and not only the deleted ones.
  bool has_all_named_keys() const { return named_ && (history_ == nullptr || args_.revision != 0); }
  const std::vector<snaptool::NamespaceState>& namespaces() const { return namespaces_; }
  /// The result borrows this object.
  snaptool::UndeleteSource source();
  /// Returns the selectors that matched no key. It is complete after source() has been read once.
  const UnmatchedSelectors& unmatched() const { return unmatched_; }
  /// Adds what to do if `error` says that the source is corrupt.
  Error with_advice(const Error& error) const;

 private:
  Result<> check_arguments();
  Result<> connect();
  Result<snaptool::KeyReader> reader_at(std::int64_t revision, std::uint64_t timeline);
  Result<> add_named_keys();
  Result<> add_namespace(const std::string& name);
  Result<> search_history(snaptool::NamespaceSearch& search);
  Result<snaptool::NamespaceState> find_namespace(const std::string& name);
  Result<> check_not_terminating(const snaptool::KeyReader& reader,
                                 const snaptool::NamespaceState& state);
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
  bool lacks_namespace_ = false;
  std::optional<snaptool::KeySet> named_;  ///< the keys that KEY, --only and --prefix select
  snaptool::Deletions deletions_;
  std::vector<snaptool::KeyRange> ranges_;
  std::vector<snaptool::NamespaceState> namespaces_;
  /// Each function opens one part of the selection: a namespace, or the named keys.
  std::vector<std::function<Result<std::unique_ptr<snaptool::KeySource>>()>> parts_;
};

}  // namespace truss::snapctl
