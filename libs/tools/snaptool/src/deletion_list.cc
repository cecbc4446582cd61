#include "truss/snaptool/deletion_list.h"

#include <algorithm>
#include <map>

#include "object_keys.h"
#include "truss/common/parse_number.h"

namespace truss::snaptool {
namespace {

/// Maps the key of a namespace to the periods in which it had a deletionTimestamp.
using Terminations = std::map<std::string, std::vector<RevisionRange>>;

/// Returns the keys of the namespaces to which a deletion may belong. There can be two, because a
/// key does not show whether its resource has one segment or two.
std::vector<std::string> possible_namespaces(const Deletion& deletion) {
  if (deletion.keys != 1) return {};
  std::vector<std::string> out;
  const ByteView directory = without_last_segment(deletion.key);
  if (last_segment(directory) == "namespaces") out.push_back(deletion.key);
  const ByteView above = without_last_segment(without_last_segment(directory));
  for (const ByteView root : {above, without_last_segment(above)}) {
    const ByteView name = namespace_in_key(root, deletion.key);
    if (!name.empty()) out.push_back(std::string(root) + "/namespaces/" + std::string(name));
  }
  return out;
}

/// Returns the directories, such as `/registry/namespaces`, that could explain the most deletions.
std::vector<std::string> likeliest_directories(const std::vector<Deletion>& deletions) {
  constexpr std::size_t kMaxDirectories = 3;  // Each costs a search of the history.
  std::map<std::string, std::uint64_t> counts;
  for (const Deletion& deletion : deletions) {
    for (const std::string& key : possible_namespaces(deletion))
      ++counts[std::string(without_last_segment(key))];
  }
  std::vector<std::string> out;
  for (const auto& [directory, count] : counts) {
    if (count > 1) out.push_back(directory);
  }
  std::ranges::stable_sort(out, std::greater(), [&](const std::string& d) { return counts.at(d); });
  out.resize(std::min(out.size(), kMaxDirectories));
  return out;
}

void add_namespace_change(const schema::KeyValueView& kv, bool deleted,
                          std::vector<RevisionRange>& periods) {
  const bool terminating = !periods.empty() && periods.back().last == RevisionRange().last;
  const bool marked = !deleted && has_deletion_timestamp(kv.value);
  if (marked && !terminating) periods.push_back({.first = kv.mod_revision});
  if (!marked && terminating) periods.back().last = kv.mod_revision;
}

Result<Terminations> find_terminations(MemberReader member, const std::string& directory) {
  constexpr std::size_t kMaxNamespaces = 100'000;
  Terminations out;
  const auto add = [&](const schema::KeyValueView& kv, bool deleted) {
    const std::string key(kv.key);
    if (out.size() < kMaxNamespaces || out.contains(key))
      add_namespace_change(kv, deleted, out[key]);
    return Result<>();
  };
  const auto compacted = live_history(member, prefix_range(directory + "/"), add);
  if (!compacted) {
    const Code code = compacted.error().code;
    if (code == Code::kPermissionDenied || code == Code::kFailedPrecondition) return Terminations();
    return Unexpected(compacted.error());
  }
  for (auto& [key, periods] : out)
    std::erase_if(periods, [&](RevisionRange period) { return period.first <= *compacted; });
  return out;
}

/// Returns the key of the namespace whose deletion includes `deletion`, and the start of that one.
std::optional<std::pair<std::string, std::int64_t>> termination_of(
    const Deletion& deletion, const Terminations& terminations) {
  for (const std::string& key : possible_namespaces(deletion)) {
    const auto found = terminations.find(key);
    if (found == terminations.end()) continue;
    for (const RevisionRange period : found->second) {
      if (period.contains(deletion.revisions.first)) return std::pair(key, period.first);
    }
  }
  return std::nullopt;
}

}  // namespace

Result<RevisionRange> parse_revision_range(const std::string& text) {
  const std::size_t dots = text.find("..");
  const auto first = parse_number<std::int64_t>(text.substr(0, dots));
  const auto last =
      dots == std::string::npos ? first : parse_number<std::int64_t>(text.substr(dots + 2));
  if (first && last && *first > 0 && *first <= *last) return RevisionRange{*first, *last};
  return fail(Code::kInvalidArgument,
              "expected a revision such as 42, or an ascending range such as 42..57");
}

std::string revision_range_text(RevisionRange range) {
  return std::to_string(range.first) +
         (range.first == range.last ? "" : ".." + std::to_string(range.last));
}

Result<std::vector<Deletion>> join_namespace_deletions(MemberReader member,
                                                       std::vector<Deletion> deletions) {
  Terminations terminations;
  for (const std::string& directory : likeliest_directories(deletions)) {
    TRUSS_ASSIGN(Terminations found, find_terminations(member, directory));
    terminations.merge(found);
  }
  std::vector<Deletion> out;
  std::map<std::pair<std::string, std::int64_t>, std::size_t> positions;
  for (Deletion& deletion : deletions) {
    const auto termination = termination_of(deletion, terminations);
    if (!termination) {
      out.push_back(std::move(deletion));
      continue;
    }
    const auto [position, is_new] = positions.emplace(*termination, out.size());
    if (is_new) out.push_back({deletion.revisions, 0, termination->first, /*of_namespace=*/true});
    out[position->second].revisions.last = deletion.revisions.last;
    ++out[position->second].keys;
  }
  return out;
}

}  // namespace truss::snaptool
