#include "truss/common/metrics_reader.h"

#include <cmath>
#include <cstdlib>
#include <string_view>

namespace truss {

/// Calls `body` with labels and value of each line `name{labels} value` or `name value`.
template <class Body>
void MetricsReader::each_sample(const std::string& name, Body body) const {
  const std::string_view text = text_;
  for (std::size_t at = text.find(name); at != std::string_view::npos;
       at = text.find(name, at + 1)) {
    const std::string_view line = text.substr(at, text.find('\n', at) - at);
    const std::string_view rest = line.substr(name.size());
    if ((at > 0 && text[at - 1] != '\n') || rest.empty()) continue;
    if (rest.front() != ' ' && rest.front() != '{') continue;
    const std::size_t blank = rest.rfind(' ');
    if (blank == std::string_view::npos) continue;
    const double value = std::strtod(std::string(rest.substr(blank + 1)).c_str(), nullptr);
    if (std::isfinite(value)) body(rest.substr(0, blank), value);
  }
}

std::optional<double> MetricsReader::sum(const std::string& name) const {
  std::optional<double> out;
  each_sample(name, [&](std::string_view, double value) { out = out.value_or(0) + value; });
  return out;
}

CumulativeCounts MetricsReader::buckets(const std::string& name) const {
  constexpr std::string_view kBound = "le=\"";
  CumulativeCounts out;
  each_sample(name + "_bucket", [&](std::string_view labels, double value) {
    const std::size_t at = labels.find(kBound);
    if (at == std::string_view::npos) return;
    const double bound =
        std::strtod(std::string(labels.substr(at + kBound.size())).c_str(), nullptr);
    if (!std::isnan(bound)) out[bound] += value;
  });
  return out;
}

}  // namespace truss
