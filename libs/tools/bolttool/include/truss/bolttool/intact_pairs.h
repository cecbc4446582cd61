#pragma once

#include <functional>
#include <optional>
#include <set>
#include <vector>

#include "truss/bolt/walk.h"
#include "truss/bolttool/image.h"

namespace truss::bolttool {

/// Reads the buckets of a file that may be corrupt. Unlike a cursor, it records a fault and
/// continues after it. From a page with a wrong checksum, it returns only the records whose own
/// checksums are right. Each bucket can be read once, so that a cycle ends. Thread: one.
class IntactPairs {
 public:
  static constexpr std::size_t kMaxKeptFaults = 100;
  /// The pair that holds a bucket, or nullopt for the top level.
  using Bucket = std::optional<bolt::KeyValue>;
  /// Returns false to stop. It must not call this object. The views point into the image.
  using Visitor = std::function<bool(const bolt::KeyValue&)>;

  /// Borrows `image`.
  explicit IntactPairs(const Image& image) : image_(image), seen_(image.view().page_limit) {}

  /// Visits the intact pairs in ascending order, or in descending order with `reverse`.
  void for_each(const Bucket& bucket, bool reverse, const Visitor& visit);
  /// Finds the bucket at `path`, and reads only the pages that lead to it.
  /// Errors: kCorruption if a fault may hide the bucket; kNotFound.
  Result<Bucket> find(const std::vector<std::string>& path);

  void add_fault(Error fault);
  /// Returns the first kMaxKeptFaults faults.
  const std::vector<Error>& faults() const { return faults_; }
  std::uint64_t fault_count() const { return fault_count_; }

 private:
  class Walk;

  const Image& image_;
  bolt::PageSet seen_;
  std::set<const char*> seen_inline_;
  std::vector<Error> faults_;
  std::uint64_t fault_count_ = 0;
};

}  // namespace truss::bolttool
