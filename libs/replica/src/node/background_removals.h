#pragma once

#include <memory>
#include <string>
#include <utility>

#include "truss/common/executor.h"
#include "truss/common/forwarding_files.h"

namespace truss::replica {

/// Freeing the blocks of a large file can take seconds. That happens when its last descriptor is
/// closed, so a background thread closes one after the removal.
class BackgroundRemovals final : public ForwardingFileSystem {
 public:
  BackgroundRemovals(FileSystem& files, Runtime& runtime)
      : ForwardingFileSystem(files), closer_(runtime.make_executor("removals")) {}
  ~BackgroundRemovals() override { closer_->stop(); }

  Result<> remove(const std::string& path) override {
    auto file = open(path, {});
    Result<> removed = ForwardingFileSystem::remove(path);
    if (file) closer_->post([file = *std::move(file)] {});
    return removed;
  }

 private:
  const std::unique_ptr<Executor> closer_;
};

}  // namespace truss::replica
