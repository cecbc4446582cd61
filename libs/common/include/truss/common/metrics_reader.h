#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

namespace truss {

/// Counts at or below an upper bound, by bound; the last bound is infinite.
using CumulativeCounts = std::map<double, double>;

/// Reads a scrape in Prometheus' text format, and skips the lines that it cannot read. Thread: any.
class MetricsReader {
 public:
  MetricsReader() = default;
  explicit MetricsReader(std::string text) : text_(std::move(text)) {}

  /// Returns the sum of the samples of `name`, or nullopt if there is none. A name that ends with
  /// labels, such as `up{id="1"}`, selects one sample.
  std::optional<double> sum(const std::string& name) const;
  /// Returns the buckets of the histogram `name`, summed over all labels other than `le`.
  CumulativeCounts buckets(const std::string& name) const;

 private:
  template <class Body>
  void each_sample(const std::string& name, Body body) const;

  std::string text_;
};

}  // namespace truss
