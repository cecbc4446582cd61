#include "truss/common/cgroup.h"

#include <absl/strings/str_split.h>

#include <algorithm>
#include <string_view>

#include "truss/common/bytes.h"
#include "truss/common/parse_number.h"

/// Finds the limits in three steps: /proc/self/cgroup names the process's cgroup,
/// /proc/self/mountinfo says where its hierarchy is mounted, and the directories from that mount
/// point down to the cgroup hold the limit files. The strictest value wins.
namespace truss {
namespace {

/// cgroup v1 shows "no limit" as the largest multiple of the page size below 2^63.
constexpr std::uint64_t kUnlimitedCgroupBytes = std::uint64_t{1} << 62;
constexpr std::size_t kMaxCgroupPathBytes = 4096;
constexpr std::size_t kMaxCgroupMounts = 16;

std::vector<std::string_view> split_nonempty(std::string_view text, std::string_view separators) {
  std::vector<std::string_view> parts;
  const absl::ByAnyChar delimiter({separators.data(), separators.size()});
  for (const auto part :
       absl::StrSplit(absl::string_view(text.data(), text.size()), delimiter, absl::SkipEmpty()))
    parts.emplace_back(part.data(), part.size());
  return parts;
}

bool lists_controller(std::string_view list, std::string_view controller) {
  return std::ranges::count(split_nonempty(list, ","), controller) > 0;
}

/// Decodes a path of `mountinfo`, in which a space is `\040`, and drops a trailing slash.
std::string decode_mount_path(std::string_view text) {
  std::string path;
  while (!text.empty()) {
    const bool escape = text.size() >= 4 && text.front() == '\\';
    const auto code = escape ? parse_number<unsigned>(text.substr(1, 3), 8) : std::nullopt;
    path += code ? static_cast<char>(*code) : text.front();
    text.remove_prefix(code ? 4 : 1);
  }
  if (path.ends_with('/')) path.pop_back();
  return path;
}

/// Returns what follows `name` in a line of `memory.stat`.
std::optional<std::string> statistic(const std::optional<std::string>& text,
                                     std::string_view name) {
  if (!text) return std::nullopt;
  for (const std::string_view line : split_nonempty(*text, "\n")) {
    if (line.starts_with(name)) return std::string(line.substr(name.size()));
  }
  return std::nullopt;
}

struct CgroupMount {
  std::string root;   ///< the cgroup that the mount shows; empty for the root cgroup
  std::string point;  ///< the directory at which it shows that cgroup
};

/// In every function, `controller` names a hierarchy of v1, or is empty for the hierarchy of v2.
class CgroupReader {
 public:
  explicit CgroupReader(const ReadSystemFile& read)
      : read_(read),
        memberships_(read("/proc/self/cgroup").value_or("")),
        mountinfo_(read("/proc/self/mountinfo").value_or("")) {}

  CgroupLimits run() && {
    for (const std::string& dir : directories("")) {
      read_cpu_max(dir + "/cpu.max");
      read_bytes(dir + "/memory.max", limits_.memory_max);
      read_bytes(dir + "/memory.high", limits_.memory_high);
      if (limits_.memory_max.value != 0 && read_(dir + "/memory.max"))
        limits_.socket_statistics = dir + "/memory.stat";
    }
    for (const std::string& dir : directories("cpu")) read_cfs_quota(dir);
    for (const std::string& dir : directories("memory")) {
      read_bytes(dir + "/memory.limit_in_bytes", limits_.memory_max);
      read_inherited_bytes(dir + "/memory.stat");
    }
    return std::move(limits_);
  }

 private:
  /// Returns the path of this process's cgroup, from a line such as `4:cpu,cpuacct:/pod/etcd`.
  std::string own_cgroup(std::string_view controller) const {
    for (std::string_view line : split_nonempty(memberships_, "\n")) {
      line.remove_prefix(std::min(line.find(':'), line.size() - 1) + 1);
      const std::size_t colon = line.find(':');
      if (colon == std::string_view::npos || line.size() > kMaxCgroupPathBytes) continue;
      if (controller.empty() ? colon != 0 : !lists_controller(line.substr(0, colon), controller)) {
        continue;
      }
      if (line.ends_with('/')) line.remove_suffix(1);
      return std::string(line.substr(colon + 1));
    }
    return {};
  }

  /// Returns the mounts of a hierarchy. Sandboxes provide the files at the usual place without
  /// listing a mount, so that place is always included.
  std::vector<CgroupMount> mounts(std::string_view controller) const {
    std::vector<CgroupMount> found;
    for (const std::string_view line : split_nonempty(mountinfo_, "\n")) {
      // The fields are: ID, parent ID, device, root, mount point, options, any number of tags, "-",
      // file system type, source and superblock options.
      const auto fields = split_nonempty(line, " ");
      const auto dash = std::ranges::find(fields, "-");
      if (dash - fields.begin() < 6 || fields.end() - dash < 4) continue;
      const bool matches = controller.empty()
                               ? dash[1] == "cgroup2"
                               : dash[1] == "cgroup" && lists_controller(dash[3], controller);
      if (!matches || found.size() == kMaxCgroupMounts) continue;
      found.push_back({decode_mount_path(fields[3]), decode_mount_path(fields[4])});
    }
    const std::string usual =
        controller.empty() ? "/sys/fs/cgroup" : "/sys/fs/cgroup/" + std::string(controller);
    if (std::ranges::count(found, usual, &CgroupMount::point) == 0) found.push_back({"", usual});
    return found;
  }

  /// Returns the directories of this process's cgroup and of its visible ancestors.
  std::vector<std::string> directories(std::string_view controller) const {
    const std::string own = own_cgroup(controller) + "/";
    std::vector<std::string> out;
    for (const CgroupMount& mount : mounts(controller)) {
      if (!own.starts_with(mount.root + "/")) continue;
      const auto names = split_nonempty(std::string_view(own).substr(mount.root.size()), "/");
      // The process is outside the cgroup namespace that this mount shows.
      if (std::ranges::count(names, "..") > 0) continue;
      out.push_back(mount.point);
      for (const std::string_view name : names) out.push_back(out.back() + "/" + std::string(name));
    }
    return out;
  }

  std::optional<std::string> first_line(const std::string& path) const {
    auto text = read_(path);
    if (text) text->resize(std::min(text->find('\n'), text->size()));
    return text;
  }

  void record_malformed(const std::string& path, std::string_view text, std::string_view expected) {
    std::string line = path + " contains " + truss::quoted(text.substr(0, 64)) + " instead of " +
                       std::string(expected);
    if (std::ranges::count(limits_.problems, line) == 0) limits_.problems.push_back(line);
  }

  void take_bytes(const std::string& path, std::string_view text, ResourceLimit& limit) {
    if (text == "max" || text == "-1") return;
    const auto bytes = parse_number<std::uint64_t>(text);
    if (!bytes) return record_malformed(path, text, "a number of bytes");
    if (*bytes < kUnlimitedCgroupBytes) limit.lower_to({*bytes, path});
  }

  void read_bytes(const std::string& path, ResourceLimit& limit) {
    if (const auto text = first_line(path)) take_bytes(path, *text, limit);
  }

  /// In v1, this statistic includes the limits of the ancestors that a container cannot see.
  void read_inherited_bytes(const std::string& path) {
    if (const auto text = statistic(read_(path), "hierarchical_memory_limit "))
      take_bytes(path, *text, limits_.memory_max);
  }

  /// `text` holds the quota and the period, in microseconds.
  void take_quota(const std::string& path, std::string_view text) {
    const auto words = split_nonempty(text, " ");
    if (!words.empty() && (words[0] == "max" || words[0] == "-1")) return;
    const std::uint64_t quota =
        words.size() == 2 ? parse_number<std::uint64_t>(words[0]).value_or(0) : 0;
    const std::uint64_t period = quota != 0 ? parse_number<std::uint64_t>(words[1]).value_or(0) : 0;
    if (period == 0) return record_malformed(path, text, "a CPU quota and its period");
    limits_.cpus.lower_to({(quota - 1) / period + 1, path});
  }

  void read_cpu_max(const std::string& path) {
    if (const auto text = first_line(path)) take_quota(path, *text);
  }

  void read_cfs_quota(const std::string& dir) {
    const std::string path = dir + "/cpu.cfs_quota_us";
    const auto quota = first_line(path);
    if (!quota) return;
    take_quota(path, *quota + " " + first_line(dir + "/cpu.cfs_period_us").value_or("100000"));
  }

  const ReadSystemFile& read_;
  const std::string memberships_;
  const std::string mountinfo_;
  CgroupLimits limits_;
};

}  // namespace

CgroupLimits read_cgroup_limits(const ReadSystemFile& read) { return CgroupReader(read).run(); }

std::uint64_t read_socket_bytes(const ReadSystemFile& read, const std::string& statistics) {
  return parse_number<std::uint64_t>(statistic(read(statistics), "sock ").value_or("")).value_or(0);
}

}  // namespace truss
