#include "truss/recovery/quarantine.h"

#include <algorithm>
#include <cstdlib>

#include "truss/common/own_files.h"
#include "truss/common/parse_number.h"
#include "truss/recovery/settings.h"

namespace truss::recovery {
namespace {

constexpr std::string_view kRollbackPrefix = "rollback-";

}  // namespace

/// The quarantine directory keeps the corrupt bytes that each repair has replaced, in a file named
/// `<sequence>-<Unix time>-<label>`. admit() counts these files to limit the repairs per day.
Quarantine::Quarantine(FileSystem& files, Clock& clock, const Settings& config)
    : files_(files),
      clock_(clock),
      dir_(config.dir().quarantine()),
      max_repairs_(config.max_repairs) {}

std::int64_t Quarantine::now_seconds() const {
  return clock_.wall().time_since_epoch() / std::chrono::seconds(1);
}

std::vector<Quarantine::Kept> Quarantine::list() const {
  std::vector<Kept> out;
  for (const std::string& name : files_.list(dir_).value_or(std::vector<std::string>())) {
    if (own_file_kind(name) != OwnFile::kRepairRecord) continue;
    std::string_view rest = name;
    const auto sequence = take_number<std::uint64_t>(rest);
    if (!sequence || !rest.starts_with('-')) continue;
    const std::int64_t seconds = leading_number<std::int64_t>(rest.substr(1)).value_or(-1);
    if (seconds >= 0) out.push_back({join_path(dir_, name), *sequence, seconds});
  }
  std::ranges::sort(out, {}, &Kept::sequence);
  return out;
}

void Quarantine::record_rollback() {
  if (!make_dirs(files_, dir_)) return;
  (void)remove_own_files(files_, dir_, OwnFile::kRollbackRecord);
  const std::string name = std::string(kRollbackPrefix) + std::to_string(now_seconds());
  (void)files_.open(join_path(dir_, name), {.write = true, .create = true});
}

std::int64_t Quarantine::last_repair_seconds() const {
  const std::vector<Kept> kept = list();
  std::int64_t last = kept.empty() ? 0 : kept.back().seconds;
  for (const std::string& name : files_.list(dir_).value_or(std::vector<std::string>())) {
    if (own_file_kind(name) != OwnFile::kRollbackRecord) continue;
    const auto seconds = leading_number<std::int64_t>(name.substr(kRollbackPrefix.size()));
    last = std::max(last, seconds.value_or(0));
  }
  return last;
}

Result<> Quarantine::admit() const {
  const std::int64_t now = now_seconds();
  const auto recent = std::ranges::count_if(list(), [now](const Kept& kept) {
    return std::abs(now - kept.seconds) < kPeriod / std::chrono::seconds(1);
  });
  if (recent < std::int64_t{max_repairs_}) return {};
  return fail(Code::kResourceExhausted,
              "this member has repaired its files " + std::to_string(recent) +
                  " times in 24 hours, so its disk or memory is probably failing; replace the "
                  "hardware, or remove " +
                  dir_ + " to allow more repairs");
}

/// Prepares for a new file of `bytes`. The newest files keep their contents up to kMaxBytes in
/// total. Older ones are emptied, so that their names still count as repairs, and files beyond
/// `max_repairs_` are removed.
Result<> Quarantine::make_room(const std::vector<Kept>& kept, std::uint64_t bytes) {
  std::uint32_t names = 1;
  for (auto file = kept.rbegin(); file != kept.rend(); ++file) {
    if (++names > max_repairs_) {
      TRUSS_TRY(files_.remove(file->path));
      continue;
    }
    TRUSS_ASSIGN(const FileInfo info, files_.stat(file->path));
    bytes += info.size;
    if (bytes > kMaxBytes) TRUSS_TRY(create_anew(files_, file->path));
  }
  return {};
}

Result<std::string> Quarantine::keep(const std::string& label, ByteView bytes) {
  bytes = bytes.substr(0, kMaxBytes);
  TRUSS_TRY(make_dirs(files_, dir_));
  TRUSS_TRY(files_.sync_dir(parent_path(dir_)));
  const std::vector<Kept> kept = list();
  TRUSS_TRY(make_room(kept, bytes.size()));
  const std::uint64_t sequence = kept.empty() ? 1 : kept.back().sequence + 1;
  const std::string path =
      join_path(dir_, std::to_string(sequence) + "-" + std::to_string(now_seconds()) + "-" + label);
  TRUSS_ASSIGN(const auto file, create_anew(files_, path));
  if (const Result<> written = file->pwrite(bytes, 0); !written) {
    (void)files_.remove(path);  // a full disk must not use up the number of repairs
    return Unexpected(written.error());
  }
  TRUSS_TRY(file->sync());
  TRUSS_TRY(files_.sync_dir(dir_));
  return path;
}

}  // namespace truss::recovery
