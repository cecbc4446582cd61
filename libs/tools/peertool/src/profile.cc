#include "truss/peertool/profile.h"

#include <algorithm>
#include <cereal/cereal.hpp>
#include <map>
#include <memory>
#include <sstream>

#include "field_loader.h"
#include "truss/datadir/data_dir.h"
#include "truss/raft/codec.h"
#include "truss/wal/log_reader.h"
#include "truss/wal/segment.h"

namespace truss::peertool {

template <class Archive>
void serialize(Archive& archive, PayloadSize& s) {
  archive(cereal::make_nvp("bytes", s.bytes), cereal::make_nvp("weight", s.weight));
}

template <class Archive>
void serialize(Archive& archive, Profile& p) {
  archive(cereal::make_nvp("heartbeats_per_second", p.heartbeats_per_second),
          cereal::make_nvp("appends_per_second", p.appends_per_second),
          cereal::make_nvp("posts_per_second", p.posts_per_second),
          cereal::make_nvp("append_sizes", p.append_sizes));
}

namespace {

constexpr std::uint64_t kMostPayloadBytes = 1u << 20;
constexpr std::size_t kMostSizes = 10'000;
constexpr double kLeastRate = 0.1;
constexpr double kMostRate = 1e6;
constexpr double kMostWeight = 1e12;

Result<> check(const Profile& p, const std::string& path) {
  bool any = false;
  for (const auto& [key, rate] : {std::pair("heartbeats_per_second", p.heartbeats_per_second),
                                  std::pair("appends_per_second", p.appends_per_second),
                                  std::pair("posts_per_second", p.posts_per_second)}) {
    if (rate != 0 && !(rate >= kLeastRate && rate <= kMostRate)) {
      return fail(Code::kInvalidArgument,
                  path + ": key `" + key + "` must be 0, or between 0.1 and 1000000 per second");
    }
    any = any || rate > 0;
  }
  if (!any)
    return fail(Code::kInvalidArgument, path + ": at least one rate must be greater than 0");
  double weights = 0;
  for (std::size_t i = 0; i < p.append_sizes.size(); ++i) {
    const PayloadSize& s = p.append_sizes[i];
    const std::string entry = path + ": key `append_sizes[" + std::to_string(i) + "].";
    if (s.bytes > kMostPayloadBytes)
      return fail(Code::kInvalidArgument, entry + "bytes` must be at most 1048576");
    if (!(s.weight >= 0 && s.weight <= kMostWeight))
      return fail(Code::kInvalidArgument, entry + "weight` must be between 0 and 1e12");
    weights += s.weight;
  }
  if (!(weights > 0) || p.append_sizes.size() > kMostSizes) {
    return fail(Code::kInvalidArgument, path +
                                            ": append_sizes must have 1 to 10000 entries, at least "
                                            "one with a weight greater than 0");
  }
  return {};
}

/// The folder with segments: DIR, DIR/wal or DIR/member/wal.
Result<std::string> wal_folder(FileSystem& files, const std::string& dir) {
  for (const std::string& path :
       {dir, datadir::DataDir::in_member(dir).wal, datadir::DataDir::at(dir).wal}) {
    if (wal::has_wal(files, path)) return path;
  }
  return fail(Code::kNotFound,
              dir + ": no WAL found in this directory or in its subdirectories wal and member/wal");
}

struct OpenLog {
  std::vector<std::unique_ptr<File>> files;
  std::unique_ptr<wal::LogReader> reader;
};
Result<OpenLog> open_log(FileSystem& files, const std::string& folder) {
  TRUSS_ASSIGN(const auto names, wal::list_segments(files, folder));
  OpenLog out;
  std::vector<wal::SegmentSource> sources;
  for (const wal::SegmentName& name : names) {
    const std::string path = join_path(folder, name.file_name());
    TRUSS_ASSIGN(auto file, files.open(path, {}));
    sources.push_back({path, file.get()});
    out.files.push_back(std::move(file));
  }
  out.reader = std::make_unique<wal::LogReader>(std::move(sources));
  return out;
}

}  // namespace

Result<Profile> parse_profile(const std::string& saved, const std::string& path) {
  Profile out{.name = path};
  const std::string error =
      FieldLoader::run(saved, [&](FieldLoader& loader) { serialize(loader, out); });
  if (!error.empty()) return fail(Code::kCorruption, path + ": invalid profile: " + error);
  TRUSS_TRY(check(out, path));
  return out;
}

Result<Profile> record_profile(FileSystem& files, const std::string& dir) {
  TRUSS_ASSIGN(const std::string folder, wal_folder(files, dir));
  TRUSS_ASSIGN(const OpenLog log, open_log(files, folder));
  std::map<std::uint64_t, double> sizes;
  wal::Record record;
  for (;;) {
    const auto more = log.reader->next(record);
    if (!more && wal::is_torn(more.error())) break;  // somebody is writing
    if (!more) return Unexpected(more.error());
    if (!*more) break;
    if (record.type != wal::RecordType::kEntry) continue;
    TRUSS_ASSIGN(const raft::Entry entry, raft::decode_entry(record.data));
    if (entry.type != raft::EntryType::kNormal || entry.data.empty()) continue;
    const std::uint64_t bytes = std::min<std::uint64_t>(entry.data.size(), kMostPayloadBytes);
    // Steps of 1/16: few lines, and no size is off by more than 6 %.
    const std::uint64_t step = std::max<std::uint64_t>(std::bit_floor(bytes) / 16, 1);
    sizes[bytes / step * step] += 1;
  }
  if (sizes.empty())
    return fail(Code::kCorruption, folder + ": the WAL has no entries to take message sizes from");
  Profile out{.name = "recorded from " + folder, .append_sizes = {}};
  for (const auto& [bytes, count] : sizes) out.append_sizes.push_back({bytes, count});
  return out;
}

}  // namespace truss::peertool
