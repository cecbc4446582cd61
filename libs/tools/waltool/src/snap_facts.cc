#include <algorithm>

#include "truss/snap/snap_file.h"
#include "truss/snap/snapshotter.h"
#include "truss/snap/v2_store.h"
#include "truss/waltool/evidence.h"

namespace truss::waltool {
namespace {

Result<> read_into(FileSystem& fs, const std::string& dir, SnapFacts& facts) {
  TRUSS_ASSIGN(const raft::Snapshot snapshot, snap::read_snap_file(fs, dir, facts.mark));
  const auto& metadata = snapshot.metadata;
  if (metadata.index != facts.mark.index || metadata.term != facts.mark.term)
    return fail(Code::kCorruption, "the snapshot's index or term does not match its file name");
  facts.conf_state = metadata.conf_state;
  facts.bare = snapshot.data.empty();
  if (facts.bare) return {};
  TRUSS_ASSIGN(const auto membership, snap::parse_v2_store(snapshot.data.view()));
  facts.members = member_ids(membership.members);
  facts.version = membership.version;
  facts.described = membership.members;
  return {};
}

}  // namespace

Result<std::vector<SnapFacts>> read_snaps(FileSystem& fs, const std::string& dir) {
  TRUSS_ASSIGN(const auto names, fs.list(dir));
  std::vector<SnapFacts> out;
  for (const std::string& name : names) {
    const auto mark = snap::parse_snap_file_name(name);
    if (!mark) continue;
    SnapFacts facts{.name = name, .mark = *mark};
    const auto read = read_into(fs, dir, facts);
    if (!read && !is_fault_of_file(read.error())) return Unexpected(read.error());
    facts.readable = read.has_value();
    if (!read) facts.error = read.error().message;
    out.push_back(std::move(facts));
  }
  std::ranges::sort(out, [](const auto& a, const auto& b) { return a.mark > b.mark; });
  return out;
}

}  // namespace truss::waltool
