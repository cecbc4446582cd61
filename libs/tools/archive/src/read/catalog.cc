#include "truss/archive/catalog.h"

#include <algorithm>

#include "format/object.h"
#include "truss/archive/s3.h"

namespace truss::archive {
namespace {

void note_name(Timeline& timeline, const std::string& name) {
  const bool unfinished = name.ends_with(kUnfinishedEnding);
  const auto id =
      parse_object_name(timeline.number, unfinished ? name.substr(0, name.rfind('.')) : name);
  if (!id) return;
  if (unfinished) {
    timeline.unfinished.push_back(*id);
  } else if (id->kind == ObjectKind::kBase) {
    timeline.bases.push_back(id->number);
  } else if (!timeline.segments.empty() && timeline.segments.back().last + 1 == id->number) {
    ++timeline.segments.back().last;
  } else {
    timeline.segments.push_back({id->number, id->number});
  }
}

class CatalogReader {
 public:
  explicit CatalogReader(Store& store) : store_(store) {}

  Result<Catalog> read() {
    std::vector<std::uint64_t> numbers;
    TRUSS_TRY(store_.list("", [&](const std::string& name) {
      if (const auto number = parse_timeline_folder(name)) numbers.push_back(*number);
    }));
    std::sort(numbers.begin(), numbers.end());
    for (const std::uint64_t number : numbers) TRUSS_TRY(read_timeline(number));
    return std::move(catalog_);
  }

 private:
  Result<Timeline> list(std::uint64_t number) {
    Timeline timeline{.number = number};
    TRUSS_TRY(store_.list(timeline_folder(number),
                          [&](const std::string& name) { note_name(timeline, name); }));
    return timeline;
  }

  Result<> read_timeline(std::uint64_t number) {
    TRUSS_ASSIGN(Timeline timeline, list(number));
    if (timeline.segments.size() > 1) {  // a listing may miss a name that appears while it is made
      TRUSS_ASSIGN(timeline, list(number));
    }
    note_gaps(timeline);
    for (const std::uint64_t base : timeline.bases) TRUSS_TRY(read_span(timeline, base));
    catalog_.timelines.push_back(std::move(timeline));
    return {};
  }

  /// What lies before the first base is of no use, and may be half removed.
  void note_gaps(const Timeline& timeline) {
    if (timeline.bases.empty()) return;
    std::uint64_t next = timeline.bases.front();
    for (const Timeline::Run& run : timeline.segments) {
      if (run.first > next) note_missing({timeline.number, next}, run.first - next);
      next = std::max(next, run.last + 1);
    }
    if (next <= timeline.bases.back())
      note_missing({timeline.number, next}, timeline.bases.back() - next + 1);
  }
  void note_missing(const ObjectId& first, std::uint64_t count) {
    const std::string more =
        count > 1 ? ", and the " + std::to_string(count - 1) + " after it" : "";
    catalog_.damage.push_back(
        {first, join_path(store_.address(), first.name()) + " is missing" + more});
  }

  Result<> read_span(const Timeline& timeline, std::uint64_t number) {
    TRUSS_ASSIGN(const auto base, sound_head({timeline.number, number, ObjectKind::kBase}));
    if (!base) return {};
    std::uint64_t last = 0;
    for (const Timeline::Run& run : timeline.segments) {
      if (run.first <= number && number <= run.last) last = run.last;
    }
    std::optional<Head> end;
    for (; !end && last >= number; --last) {
      TRUSS_ASSIGN(end, sound_head({timeline.number, last}));
    }
    Span span{*base, end && end->revision >= base->revision ? *end : *base};
    span.end.time = std::max(span.end.time, base->time);
    catalog_.spans.push_back(std::move(span));
    return {};
  }

  /// nullopt if it is damaged, which is noted once.
  Result<std::optional<Head>> sound_head(const ObjectId& id) {
    if (!catalog_.spans.empty() && catalog_.spans.back().end.id == id)
      return catalog_.spans.back().end;
    for (const Damage& known : catalog_.damage) {
      if (known.id == id) return std::nullopt;
    }
    auto head = read_head(store_, id);
    if (head) return *std::move(head);
    if (head.error().code != Code::kCorruption) return Unexpected(head.error());
    catalog_.damage.push_back({id, head.error().message});
    return std::nullopt;
  }

  Store& store_;
  Catalog catalog_;
};

}  // namespace

bool names_archive(FileSystem& fs, const std::string& address) {
  if (address.starts_with("s3://")) return true;
  const auto names = fs.list(address);
  return names && std::any_of(names->begin(), names->end(), [](const std::string& name) {
           return parse_timeline_folder(name).has_value();
         });
}

Result<std::unique_ptr<Store>> open_store(const Host& host, const std::string& address) {
  if (address.find("://") == std::string::npos) return folder_store(host.files, address);
  TRUSS_ASSIGN(auto http, curl_http());
  return s3_store(host, std::move(http), address);
}

std::vector<Span> Catalog::longest_spans() const {
  std::vector<Span> out;
  for (const Span& span : spans) {
    if (out.empty() || out.back().end.id != span.end.id) out.push_back(span);
  }
  return out;
}

Result<Catalog> read_catalog(Store& store) { return CatalogReader(store).read(); }

}  // namespace truss::archive
