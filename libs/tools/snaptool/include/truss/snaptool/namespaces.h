#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "truss/snaptool/key_source.h"

/// Finds the state from which a deleted Kubernetes namespace is restored.
///
/// Kubernetes first marks a namespace with a deletionTimestamp, then deletes its contents over many
/// revisions, and removes the namespace's own key last. The state to restore is the one just before
/// the deletionTimestamp.
namespace truss::snaptool {

struct NamespaceState {
  std::string key;                   ///< such as `/registry/namespaces/shop`
  std::int64_t revision = 0;         ///< 0 for the newest revision of a backup
  std::uint64_t timeline = 0;        ///< in a backup archive
  std::vector<std::string> notes{};  ///< what the user must know about this choice
};

/// Follows a history, and selects the state of one namespace. Its memory use is bounded.
class NamespaceSearch {
 public:
  /// \param name  the namespace's name, or its key if several API servers share the store
  explicit NamespaceSearch(const std::string& name);

  /// Returns the keys that the search needs to see.
  KeySet scope() const;
  /// Returns whether `key` may be that of the namespace.
  bool matches(ByteView key) const;
  /// Takes a change of any key. A key that matches() needs all of its changes in order, and before
  /// the later deletions of other keys. The puts of other keys may be left out.
  void add(const schema::KeyValueView& kv, bool deleted, std::uint64_t timeline = 0);

  /// Selects the state before the latest deletion. *Errors:* kNotFound if there is none;
  /// kInvalidArgument if the name is ambiguous; kFailedPrecondition if encryption hides the
  /// deletionTimestamp.
  Result<NamespaceState> before_deletion() const;
  /// Selects the newest state if the namespace is intact in it, and otherwise before_deletion().
  Result<NamespaceState> last_intact() const;
  /// Returns the namespace's key. *Errors:* kNotFound; kInvalidArgument if the name is ambiguous.
  Result<std::string> key() const;

 private:
  /// The time from one creation of the namespace to its removal. The numbers are revisions, and 0
  /// means that the event has not been seen.
  struct Life {
    std::int64_t created = 0;
    std::int64_t terminating_since = 0;
    std::int64_t removed = 0;
    std::uint64_t timeline = 0;
    bool readable = false;             ///< false if the object is encrypted
    std::vector<std::int64_t> puts{};  ///< the revisions of the latest puts
  };
  /// The history of one key that may be the namespace.
  struct Candidate {
    std::vector<Life> lives;  ///< the latest ones
    std::int64_t seen = 0;    ///< the revision of the last change that was added
    std::uint64_t timeline = 0;
    std::int64_t account_deleted = 0;  ///< the latest deletion of the ServiceAccount `default`
    std::map<std::string, std::int64_t> outside;  ///< later deletions that may be consequences

    /// Returns the revision at which the deletion started, or 0 if it is not known.
    std::int64_t end_of(const Life& life) const;
  };

  void add_own(const schema::KeyValueView& kv, bool deleted, std::uint64_t timeline);
  void add_other_deletion(const schema::KeyValueView& kv);
  Result<std::string> choose(bool only_deleted) const;
  Result<NamespaceState> state_before_deletion(const std::string& key) const;

  std::string name_;
  std::string key_;  ///< empty if the user gave a name
  std::map<std::string, Candidate> candidates_;
};

/// Gives `search` the history of a member. Returns the revision of its last compaction, or 0.
/// *Errors:* those of find_deletions().
Result<std::int64_t> search_member(MemberReader member, NamespaceSearch& search);
/// Gives `search` the keys at one revision. *Errors:* those of `reader`.
Result<> search_revision(const KeyReader& reader, std::int64_t revision, NamespaceSearch& search);

/// Returns the key ranges of a namespace and its objects. *Errors:* kFailedPrecondition if the
/// namespace is marked for deletion in that state; those of `reader`.
Result<KeySet> namespace_keys(const KeyReader& reader, const NamespaceState& state);
/// Returns whether a key in namespace_keys() is the namespace or one of its objects.
bool is_in_namespace(const NamespaceState& state, const schema::KeyValueView& kv);
/// Returns whether the cluster is deleting the namespace. An encrypted namespace counts as
/// terminating if it has lost the ServiceAccount `default` that it has in the source.
/// *Errors:* those of the readers.
Result<bool> is_terminating(const KeyReader& cluster, const KeyReader& source,
                            const NamespaceState& state);

}  // namespace truss::snaptool
