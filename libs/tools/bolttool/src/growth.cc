#include "truss/bolttool/growth.h"

#include <algorithm>
#include <chrono>
#include <limits>

#include "truss/bolt/freelist_page.h"
#include "truss/bolt/walk.h"
#include "truss/bolttool/image.h"
#include "truss/bolttool/svg.h"
#include "truss/tool/unlocked_files.h"

namespace truss::bolttool {
namespace {

/// The pages listed as free, or else all that the tree doesn't reach.
Result<std::uint64_t> count_free_pages(const Image& image, unsigned threads) {
  const bolt::Meta& meta = image.meta();
  if (meta.freelist != bolt::kNoFreelist) {
    TRUSS_ASSIGN(const auto list, bolt::read_freelist(image.view(), meta.freelist));
    return list.ids.size();
  }
  TRUSS_ASSIGN(const auto used, bolt::reachable_pages(image.view(), meta, threads));
  return meta.high_water - bolt::kFirstDataPage - used.count();
}

Result<GrowthSample> take_sample(FileSystem& fs, const std::string& path, unsigned threads) {
  constexpr int kTries = 5;
  GrowthSample sample;
  for (int attempt = 0; attempt < kTries; ++attempt) {
    TRUSS_ASSIGN(const Image image, Image::open(fs, path, {}));
    sample.file_bytes = image.file_bytes();
    sample.pages = image.meta().high_water;
    auto free = count_free_pages(image, threads);
    if (image.overtaken()) continue;  // the pages may be those of a later state
    if (!free) return Unexpected(std::move(free).error());
    sample.free_pages = *free;
    break;
  }
  return sample;
}

}  // namespace

Result<std::vector<GrowthSample>> follow_growth(const GrowthWatch& watch, const std::string& path,
                                                Duration length,
                                                const std::function<bool(double done)>& go_on) {
  constexpr Duration kPause = std::chrono::seconds(1);
  tool::UnlockedFiles files(watch.files);
  std::vector<GrowthSample> out;
  const MonoTime start = watch.clock.now();
  for (Duration waited{};;) {
    const MonoTime now = watch.clock.now();
    TRUSS_ASSIGN(GrowthSample sample, take_sample(files, path, watch.threads));
    sample.seconds = std::chrono::duration<double>(now - start).count();
    out.push_back(sample);
    if (!go_on(std::chrono::duration<double>(waited) / length) || waited >= length) return out;
    const Duration pause = std::max(kPause, 9 * (watch.clock.now() - now));
    watch.sleep(pause);
    waited += pause;
  }
}

std::string draw_growth(const std::vector<GrowthSample>& samples, const std::string& title) {
  constexpr double kUnknown = std::numeric_limits<double>::quiet_NaN();
  std::vector<double> x;
  std::vector<Curve> curves = {{"file size, MiB", "#2e86de", {}},
                               {"pages in use", "#27ae60", {}},
                               {"free and pending pages", "#e67e22", {}}};
  for (const GrowthSample& s : samples) {
    const auto free = s.free_pages ? static_cast<double>(*s.free_pages) : kUnknown;
    x.push_back(s.seconds);
    curves[0].y.push_back(static_cast<double>(s.file_bytes) / (1 << 20));
    curves[1].y.push_back(static_cast<double>(s.pages) - free);
    curves[2].y.push_back(free);
  }
  return draw_curves(title, "seconds", x, curves);
}

}  // namespace truss::bolttool
