#pragma once

#include <map>
#include <memory>

#include "truss/archive/catalog.h"

namespace truss::archive {

/// Speeds up reading the segments (files of changes) after one base backup from a remote store. It
/// downloads several in parallel, and keeps them in a scratch file so that each is downloaded once.
/// `host` and `store` are borrowed. *Thread:* one.
class SegmentCache final : public Store {
 public:
  enum class Reading : bool { kOnce, kRepeatedly };
  SegmentCache(const Host& host, Store& store, const Span& span, Reading reading)
      : host_(host), store_(store), last_(span.end.id), reading_(reading) {}

  const std::string& address() const override { return store_.address(); }
  bool remote() const override { return store_.remote(); }
  Result<> list(const std::string& directory, const NameSink& sink) override {
    return store_.list(directory, sink);
  }
  Result<std::string> read(const std::string& name, std::uint64_t offset,
                           std::uint64_t size) override;
  Result<std::unique_ptr<Upload>> create(const std::string& name) override {
    return store_.create(name);
  }
  Result<> remove(const std::string& name) override { return store_.remove(name); }

  Result<bool> test_exclusive_create(const std::string& name, ByteView bytes) override {
    return store_.test_exclusive_create(name, bytes);
  }

 private:
  struct Extent {
    std::uint64_t offset = 0;
    std::uint64_t size = 0;
  };
  Result<> fetch_from(std::uint64_t first);

  const Host& host_;
  Store& store_;
  const ObjectId last_;
  const Reading reading_;
  std::unique_ptr<File> file_;
  std::uint64_t file_bytes_ = 0;
  std::uint64_t fetched_ = 0;                ///< The highest segment number that was requested.
  std::map<std::uint64_t, Extent> extents_;  ///< Maps a segment number to its place in `file_`.
};

}  // namespace truss::archive
