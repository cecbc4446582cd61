#include "truss/snaptool/namespaces.h"

#include <algorithm>
#include <set>

#include "object_keys.h"
#include "truss/common/join.h"
#include "truss/common/json_writer.h"
#include "truss/snaptool/deletions.h"

// Finds the state of a Kubernetes namespace before its deletion. Kubernetes first sets a
// deletionTimestamp, then deletes the contents, and removes the namespace's key last. add() builds
// a Candidate for each key that may be the namespace, with one Life for each time that it was
// created. choose() selects the only plausible candidate, and end_of() finds the revision at which
// its deletion started. An object is not `readable` if it is encrypted. Its deletionTimestamp is
// then inferred from the deletion of the namespace's ServiceAccount `default`.
namespace truss::snaptool {
namespace {

constexpr std::size_t kMaxRemembered = 1000;

/// Returns the API server's prefix: `/registry` for `/registry/namespaces/shop`.
ByteView root_of(ByteView namespace_key) {
  return without_last_segment(without_last_segment(namespace_key));
}

std::string default_account_key(ByteView namespace_key) {
  return std::string(root_of(namespace_key)) + "/serviceaccounts/" +
         std::string(last_segment(namespace_key)) + "/default";
}

Result<std::optional<display::ObjectMetadata>> metadata_at(const KeyReader& reader,
                                                           const std::string& key,
                                                           std::int64_t revision) {
  TRUSS_ASSIGN(const auto found, reader(single_key(key), revision, Fields::kAll));
  TRUSS_ASSIGN(const auto kv, found->next());
  return kv ? display::object_metadata(kv->value) : std::nullopt;
}

template <class T>
void push_bounded(std::vector<T>& list, T item) {
  if (list.size() == kMaxRemembered) list.erase(list.begin());
  list.push_back(std::move(item));
}

/// Returns whether the deletion of a namespace may have caused that of `key`, which is not one of
/// its objects. Examples are a PersistentVolume, and an object of an aggregated API server.
bool may_follow_namespace(ByteView namespace_key, ByteView key) {
  const ByteView root = root_of(namespace_key);
  const ByteView directory = last_segment(without_last_segment(key));
  if (!namespace_in_key(root, key).empty()) return false;
  if (directory == last_segment(namespace_key)) return true;
  // The API server creates these again without help.
  const bool transient = directory == "ipaddresses" || directory.ends_with("leases");
  return key.starts_with(std::string(root) + "/") && directory != "namespaces" && !transient;
}

std::string outside_note(const std::map<std::string, std::int64_t>& deletions, std::int64_t since) {
  constexpr std::size_t kShown = 10;
  std::vector<std::string> keys;
  for (const auto& [key, revision] : deletions) {
    if (revision >= since) keys.push_back(printable(key));
  }
  if (keys.empty()) return {};
  const bool more = keys.size() > kShown;
  keys.resize(std::min(keys.size(), kShown));
  return "these keys outside the namespace were deleted since then, and are restored only if you "
         "select them too: " +
         join_words(keys, ", ") + (more ? " and more" : "");
}

}  // namespace

NamespaceSearch::NamespaceSearch(const std::string& name)
    : name_(last_segment(name)), key_(name == name_ ? "" : name) {}

KeySet NamespaceSearch::scope() const {
  return key_.empty() ? KeyRange() : prefix_range(std::string(root_of(key_)) + "/");
}

bool NamespaceSearch::matches(ByteView key) const {
  if (!key_.empty()) return key == key_;
  return last_segment(key) == name_ && without_last_segment(key).ends_with("/namespaces");
}

void NamespaceSearch::add(const schema::KeyValueView& kv, bool deleted, std::uint64_t timeline) {
  if (matches(kv.key)) return add_own(kv, deleted, timeline);
  if (deleted) add_other_deletion(kv);
}

void NamespaceSearch::add_own(const schema::KeyValueView& kv, bool deleted,
                              std::uint64_t timeline) {
  const std::string key(kv.key);
  const auto metadata = deleted ? std::nullopt : display::object_metadata(kv.value);
  const bool is_namespace =
      metadata &&
      (!metadata->readable || (metadata->kind == "Namespace" && metadata->api_version == "v1"));
  if (!candidates_.contains(key) && (!is_namespace || candidates_.size() == kMaxRemembered)) return;
  Candidate& candidate = candidates_[key];
  // Skip changes that a full backup repeats. A timeline is one continuous history in an archive.
  if (timeline == candidate.timeline && kv.mod_revision <= candidate.seen) return;
  candidate.seen = kv.mod_revision;
  candidate.timeline = timeline;
  std::vector<Life>& lives = candidate.lives;
  if (deleted && lives.back().removed == 0) lives.back().removed = kv.mod_revision;
  if (!is_namespace) return;
  // A new life starts after a removal, with another create revision, or if the deletionTimestamp
  // has disappeared.
  if (lives.empty() || lives.back().removed != 0 || lives.back().created != kv.create_revision ||
      (lives.back().terminating_since != 0 && !metadata->marked))
    push_bounded(lives, {.created = kv.create_revision});
  Life& life = lives.back();
  if (life.terminating_since != 0) return;
  life.timeline = timeline;
  life.readable = metadata->readable;
  if (metadata->marked) life.terminating_since = kv.mod_revision;
  push_bounded(life.puts, kv.mod_revision);
}

void NamespaceSearch::add_other_deletion(const schema::KeyValueView& kv) {
  for (auto& [key, candidate] : candidates_) {
    if (kv.key.ends_with("/default") && kv.key == default_account_key(key))
      candidate.account_deleted = kv.mod_revision;
    if (candidate.outside.size() == kMaxRemembered || !may_follow_namespace(key, kv.key)) continue;
    const Candidate& known = candidate;
    const auto ended_before = [&](const Life& life) {
      return known.end_of(life) != 0 && known.end_of(life) <= kv.mod_revision;
    };
    // Remember the deletion if it may have followed the start of the namespace's deletion.
    if (!known.lives.back().readable || std::ranges::any_of(known.lives, ended_before))
      candidate.outside[std::string(kv.key)] = kv.mod_revision;
  }
}

std::int64_t NamespaceSearch::Candidate::end_of(const Life& life) const {
  if (life.readable) return life.terminating_since != 0 ? life.terminating_since : life.removed;
  // The namespace controller deletes all objects once before it writes the namespace's status. The
  // deletionTimestamp therefore comes from the last write before the deletion of an object that
  // every namespace has.
  const auto later = std::ranges::lower_bound(life.puts, account_deleted);
  if (later == life.puts.begin() || life.removed < account_deleted) return 0;
  return *std::prev(later);
}

/// Returns the key of the only matching candidate. With `only_deleted`, it considers only the
/// candidates whose deletion has started.
Result<std::string> NamespaceSearch::choose(bool only_deleted) const {
  std::vector<std::string> keys;
  for (const auto& [key, candidate] : candidates_) {
    // An encrypted object can have the same name in a namespace that is called "namespaces".
    const std::string outer =
        std::string(without_last_segment(root_of(key))) + "/namespaces/" + name_;
    if (!candidate.lives.back().readable && outer != key && candidates_.contains(outer)) continue;
    const auto ended = [](const Life& life) {
      return life.terminating_since != 0 || life.removed != 0;
    };
    if (!only_deleted || std::ranges::any_of(candidate.lives, ended)) keys.push_back(key);
  }
  if (keys.size() == 1) return keys.front();
  if (candidates_.empty())
    return fail(Code::kNotFound, "found no namespace " + truss::quoted(name_));
  if (keys.empty()) {
    const bool readable = candidates_.begin()->second.lives.back().readable;
    return fail(
        Code::kNotFound,
        "namespace " + truss::quoted(name_) + " exists, and no deletion of it was found" +
            (readable
                 ? ""
                 : "; it is encrypted, so check with kubectl whether it is still terminating"));
  }
  return fail(Code::kInvalidArgument,
              "several API servers have a namespace " + truss::quoted(name_) +
                  "; give --namespace one of these keys: " + printable(join_words(keys, ", ")));
}

Result<NamespaceState> NamespaceSearch::state_before_deletion(const std::string& key) const {
  const Candidate& candidate = candidates_.at(key);
  std::vector<const Life*> ended;
  for (const Life& life : candidate.lives) {
    // A namespace that was restored with its deletionTimestamp never had an intact state.
    if ((life.terminating_since != 0 || life.removed != 0) &&
        life.terminating_since != life.created)
      ended.push_back(&life);
  }
  if (ended.empty())
    return fail(Code::kNotFound, "found " + printable(key) + " only with a deletionTimestamp");
  const Life& life = *ended.back();
  const std::int64_t end = candidate.end_of(life);
  if (end == 0)
    return fail(Code::kFailedPrecondition,
                printable(key) +
                    " is encrypted, so the start of its deletion cannot be found; "
                    "choose an earlier revision with `snapctl history`, and give it to --rev");
  NamespaceState out{key, end - 1, life.timeline};
  if (!life.readable)
    out.notes.push_back(printable(key) +
                        " is encrypted, so the start of its deletion was inferred "
                        "from the deletion of its default ServiceAccount");
  if (const std::int64_t earlier = ended.size() > 1 ? candidate.end_of(*ended.rbegin()[1]) : 0)
    out.notes.push_back(
        "the namespace was deleted more than once; for its state before the "
        "previous deletion, use --rev " +
        std::to_string(earlier - 1));
  if (std::string note = outside_note(candidate.outside, end); !note.empty())
    out.notes.push_back(std::move(note));
  return out;
}

Result<NamespaceState> NamespaceSearch::before_deletion() const {
  TRUSS_ASSIGN(const std::string chosen, choose(true));
  return state_before_deletion(chosen);
}

Result<NamespaceState> NamespaceSearch::last_intact() const {
  TRUSS_ASSIGN(const std::string chosen, choose(false));
  const Candidate& candidate = candidates_.at(chosen);
  const Life& last = candidate.lives.back();
  if (last.terminating_since != 0 || last.removed != 0) return state_before_deletion(chosen);
  NamespaceState out{chosen};
  if (const auto earlier = state_before_deletion(chosen))
    out.notes.push_back(
        "the backup also has an earlier deletion of this namespace; for the state "
        "before it, use --rev " +
        std::to_string(earlier->revision));
  return out;
}

Result<std::string> NamespaceSearch::key() const { return choose(false); }

Result<std::int64_t> search_member(MemberReader member, NamespaceSearch& search) {
  // The existing keys are listed first, so that a key cannot disappear between the two searches.
  std::set<std::string> own;
  TRUSS_ASSIGN(const auto existing, live_keys(member, search.scope(), 0, Fields::kNoValues));
  TRUSS_TRY(for_each_key(*existing, [&](const schema::KeyValueView& kv) {
    if (search.matches(kv.key)) own.emplace(kv.key);
    return Result<>();
  }));
  TRUSS_ASSIGN(const Deletions deletions, find_deletions(member, search.scope()));
  for (const auto& [key, revision] : deletions.keys) {
    if (search.matches(key)) own.insert(key);
  }
  const EventSink add = [&](const schema::KeyValueView& kv, bool deleted) {
    search.add(kv, deleted);
    return Result<>();
  };
  for (const std::string& key : own) TRUSS_TRY(live_history(member, single_key(key), add));
  for (const auto& [key, revision] : deletions.keys) {
    if (!search.matches(key)) search.add({.key = key, .mod_revision = revision}, true);
  }
  return deletions.compacted;
}

Result<> search_revision(const KeyReader& reader, std::int64_t revision, NamespaceSearch& search) {
  std::vector<KeyRange> own;
  TRUSS_ASSIGN(const auto all, reader(search.scope(), revision, Fields::kNoValues));
  TRUSS_TRY(for_each_key(*all, [&](const schema::KeyValueView& kv) {
    if (search.matches(kv.key)) own.push_back(single_key(std::string(kv.key)));
    return Result<>();
  }));
  if (own.empty()) return {};
  TRUSS_ASSIGN(const auto found, reader(KeySet::of(std::move(own)), revision, Fields::kAll));
  return for_each_key(*found, [&](const schema::KeyValueView& kv) {
    search.add(kv, false);
    return Result<>();
  });
}

Result<KeySet> namespace_keys(const KeyReader& reader, const NamespaceState& state) {
  TRUSS_ASSIGN(const auto own, metadata_at(reader, state.key, state.revision));
  if (own && own->marked)
    return fail(Code::kFailedPrecondition,
                printable(state.key) +
                    " is already marked for deletion in the selected state; "
                    "select an earlier one, or omit --rev and --at");
  const ByteView root = root_of(state.key);
  std::vector<KeyRange> ranges{single_key(state.key)};
  TRUSS_ASSIGN(const auto all,
               reader(prefix_range(std::string(root) + "/"), state.revision, Fields::kNoValues));
  TRUSS_TRY(for_each_key(*all, [&](const schema::KeyValueView& kv) {
    if (namespace_in_key(root, kv.key) == last_segment(state.key) &&
        !ranges.back().contains(kv.key))
      ranges.push_back(prefix_range(std::string(without_last_segment(kv.key)) + "/"));
    return Result<>();
  }));
  return KeySet::of(std::move(ranges));
}

bool is_in_namespace(const NamespaceState& state, const schema::KeyValueView& kv) {
  if (kv.key == state.key) return true;
  const ByteView name = last_segment(state.key);
  if (namespace_in_key(root_of(state.key), kv.key) != name) return false;
  const auto metadata = display::object_metadata(kv.value);
  return !metadata || !metadata->readable || metadata->namespace_name == name;
}

Result<bool> is_terminating(const KeyReader& cluster, const KeyReader& source,
                            const NamespaceState& state) {
  TRUSS_ASSIGN(const auto present, metadata_at(cluster, state.key, 0));
  if (!present || present->readable) return present && present->marked;
  const std::string account = default_account_key(state.key);
  TRUSS_ASSIGN(const auto before, metadata_at(source, account, state.revision));
  TRUSS_ASSIGN(const auto now, metadata_at(cluster, account, 0));
  return before && !now;
}

}  // namespace truss::snaptool
