#include "log_rotation.h"

#include <algorithm>
#include <ctime>
#include <optional>

#include "truss/common/format.h"

namespace truss {
namespace {

constexpr std::string_view kGzip = ".gz";
constexpr std::string_view kStampForm = "dddd-dd-ddTdd-dd-dd.ddd";

/// The text before and after the timestamp in a rotated file's name. For `etcd.log`, these are
/// `etcd-` and `.log`.
struct NameParts {
  explicit NameParts(const std::string& path) {
    const std::string name = path.substr(path.rfind('/') + 1);
    const auto dot = std::min(name.rfind('.'), name.size());
    before = name.substr(0, dot) + "-";
    after = name.substr(dot);
  }
  std::string before;
  std::string after;
};

struct Backup {
  std::string name;
  std::string stamp;
  bool compressed = false;
};

bool is_stamp(std::string_view text) {
  return std::equal(
      text.begin(), text.end(), kStampForm.begin(), kStampForm.end(),
      [](char c, char form) { return form == 'd' ? c >= '0' && c <= '9' : c == form; });
}

std::optional<Backup> backup_of(const NameParts& parts, const std::string& name) {
  std::string_view rest = name;
  if (!rest.starts_with(parts.before)) return std::nullopt;
  rest.remove_prefix(parts.before.size());
  const bool compressed = rest.ends_with(kGzip) && !rest.ends_with(parts.after);
  if (compressed) rest.remove_suffix(kGzip.size());
  if (!rest.ends_with(parts.after)) return std::nullopt;
  rest.remove_suffix(parts.after.size());
  if (!is_stamp(rest)) return std::nullopt;
  return Backup{name, std::string(rest), compressed};
}

std::string stamp_of(WallTime time, bool local) {
  const std::time_t seconds =
      std::chrono::floor<std::chrono::seconds>(time).time_since_epoch().count();
  std::tm zone{};
  if (local) ::localtime_r(&seconds, &zone);
  return format_utc(time + std::chrono::seconds(zone.tm_gmtoff), "%Y-%m-%dT%H-%M-%E3S");
}

/// Lists the rotated files of the log at `path`, newest first.
Result<std::vector<Backup>> list_backups(FileSystem& files, const std::string& path) {
  const NameParts parts(path);
  TRUSS_ASSIGN(const auto names, files.list(parent_path(path)));
  std::vector<Backup> out;
  for (const std::string& name : names) {
    if (auto backup = backup_of(parts, name)) out.push_back(*std::move(backup));
  }
  std::sort(out.begin(), out.end(),
            [](const Backup& a, const Backup& b) { return a.stamp > b.stamp; });
  return out;
}

}  // namespace

std::string backup_name(const std::string& path, WallTime now, bool local_time) {
  const NameParts parts(path);
  return path.substr(0, path.rfind('/') + 1) + parts.before + stamp_of(now, local_time) +
         parts.after;
}

Result<> prune_backups(FileSystem& files, const std::string& path, const LogRotation& rotation,
                       WallTime now) {
  TRUSS_ASSIGN(const auto backups, list_backups(files, path));
  const std::string oldest =
      rotation.max_age_days == 0
          ? std::string()
          : stamp_of(now - std::chrono::hours(24) * rotation.max_age_days, rotation.local_time);
  std::size_t kept = 0;
  for (const Backup& backup : backups) {
    const std::string full = join_path(parent_path(path), backup.name);
    const bool too_many = rotation.max_backups > 0 && kept >= rotation.max_backups;
    if (too_many || backup.stamp < oldest) {
      TRUSS_TRY(files.remove(full));
      continue;
    }
    ++kept;
    if (!rotation.compress || backup.compressed) continue;
    TRUSS_TRY(gzip_file(files, full, full + std::string(kGzip)));
    TRUSS_TRY(files.remove(full));
  }
  return {};
}

}  // namespace truss
